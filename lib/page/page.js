// page.js: starts the page, and draws it from the state. Read state.js first.
import { $ } from "./dom.js";
import { logOut, onLogin } from "./api.js";
import { cancel, drawAnswer, resume } from "./answer.js";
import { prepareChart } from "./chart.js";
import { draft, drawEditor, prepareEditor } from "./editor.js";
import { drawPickers, preparePickers } from "./pickers.js";
import { drawRange, prepareRange } from "./range.js";
import { drawServer } from "./server.js";
import { addressOf, change, forgetState, questionOf, startState, state } from "./state.js";
import { drawTree, listDatabases, prepareTree } from "./tree.js";

// "Trusted types": the browser refuses every text that a script makes markup of, but for those that
// went through here. dygraphs writes the labels of its axes in that way: they stay text.
window.trustedTypes?.createPolicy("default", {
    createHTML: (text) => text.replace(/&/g, "&amp;").replace(/</g, "&lt;"),
});

let asked = null; // questionOf() the state that was last sent to the server

function drawViews() {
    const server = state.view === "server";
    $("server").hidden = !server;
    $("data").hidden = server;
    document.body.classList.toggle("server", server);
    $("to-server").ariaCurrent = server ? "page" : null;
    $("to-data").ariaCurrent = server ? null : "page";
    $("to-server").href = addressOf({ ...state, view: "server" });
    $("to-data").href = addressOf({ ...state, view: "" });
}

// Brings the whole page in line with the state. A new zoom or a hidden line needs no new answer,
// and leaves alone what the user is typing.
function draw(pressedRun = false) {
    drawViews();
    drawServer();
    if (state.view) return;
    const isNew = pressedRun || asked !== questionOf(state);
    asked = questionOf(state);
    $("refresh").value = state.refresh || "";
    if (isNew) {
        drawEditor();
        drawTree();
        drawPickers();
        drawRange();
        listDatabases();
    }
    drawAnswer(isNew, pressedRun);
}

function logIn(refusal) {
    const dialog = $("login"),
        form = dialog.querySelector("form");
    $("login-error").textContent = refusal;
    if (!dialog.open) dialog.showModal();
    return new Promise((resolve) => {
        form.onsubmit = (event) => {
            event.preventDefault();
            dialog.close();
            resolve([$("user").value, $("password").value]);
            $("password").value = "";
        };
        dialog.oncancel = (event) => event.preventDefault();
    });
}

function showUser(name) {
    $("log-out").hidden = !name;
    $("log-out").textContent = `Log out ${name}`;
}

function forgetUser() {
    for (const storage of [sessionStorage, localStorage]) storage.removeItem("earlier");
    forgetState();
}

function openMenu(open) {
    document.body.classList.toggle("menu", open);
    $("menu").setAttribute("aria-expanded", open);
}

onLogin({ ask: logIn, show: showUser, forget: forgetUser });
prepareEditor();
prepareTree();
preparePickers();
prepareRange();
prepareChart();
$("ask").onsubmit = (event) => {
    event.preventDefault();
    change(draft(), true);
};
$("database").onchange = () => change(draft());
$("refresh").onchange = () => change({ refresh: Number($("refresh").value) });
$("cancel").onclick = cancel;
$("menu").onclick = () => openMenu(!document.body.classList.contains("menu"));
$("log-out").onclick = logOut;
document.onvisibilitychange = resume;
startState(draw);
