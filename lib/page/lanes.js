// lanes.js: draws booleans and texts, each series in a lane of its own. A boolean is a band while
// it is true. A text is a mark, followed by as many of its words as fit before the next one.

export const LANE_HEIGHT = 40;
const BAND_HEIGHT = 16;
const LETTER_WIDTH = 6;
const LEAST_WIDTH = 2; // in pixels: an event of a second must show in the chart of a year

/** @typedef {{left: number, right: number, bottom: number}} Box */

/** @type {(pen: CanvasRenderingContext2D, value: boolean, box: Box) => void} */
function drawBoolean(pen, value, { left, right, bottom }) {
    const [height, edge] = value ? [BAND_HEIGHT, BAND_HEIGHT] : [1, BAND_HEIGHT / 3];
    pen.globalAlpha = value ? 0.45 : 1;
    pen.fillRect(left, bottom - height, right - left, height);
    pen.globalAlpha = 1; // The edge shows even the shortest "true" or "false".
    pen.fillRect(left, bottom - edge, LEAST_WIDTH, edge);
}

// Texts for which there was no room wait, and are written after the next mark: "alarm → ok".
/** @type {(pen: CanvasRenderingContext2D, waiting: string[], box: Box) => void} */
function drawTexts(pen, waiting, { left, right, bottom }) {
    pen.fillRect(left, bottom - BAND_HEIGHT, LEAST_WIDTH, BAND_HEIGHT);
    const letters = Math.floor((right - left - 8) / LETTER_WIDTH);
    if (letters < 3) return;
    const text = waiting.splice(0).slice(0, letters).join(" → ");
    const words = text.length > letters ? text.slice(0, letters - 1) + "…" : text;
    pen.fillText(words, left + 5, bottom - 4, right - left - 8);
}

// A plotter for dygraphs. points: [time, value] by time. The last value holds until `end`.
/** @type {(event: any, line: {tags: string, points: any[][]}, end: number) => void} */
export function drawLane(event, { tags, points }, end) {
    const { dygraph: graph, drawingContext: pen, plotArea: area } = event;
    const bottom = Math.round(area.y + (area.h * (event.seriesIndex + 1)) / event.seriesCount) - 4;
    pen.font = "11px system-ui, sans-serif";
    pen.fillStyle = event.color;
    pen.fillText(tags, area.x + 4, bottom - BAND_HEIGHT - 5);
    /** @type {string[]} */
    const waiting = [];
    points.forEach(([time, value], i) => {
        const left = Math.max(graph.toDomXCoord(time), area.x - LEAST_WIDTH),
            right = graph.toDomXCoord(points[i + 1]?.[0] ?? Math.max(end, time));
        if (right < area.x) return;
        if (typeof value === "boolean") return drawBoolean(pen, value, { left, right, bottom });
        waiting.push(String(value));
        drawTexts(pen, waiting, { left, right, bottom });
    });
}
