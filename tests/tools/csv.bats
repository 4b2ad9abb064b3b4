#!/usr/bin/env bats
# tests/tools/csv.bats: what tsm-ingest decides and reports about CSV files. interop/dialects.test has the dialects.
bats_require_minimum_version 1.5.0
load both_ways
load ../lib/testbed

setup() {
    enter_test
    export TSM_DATA=data TSM_DB=db
}

# table TEXT OPTION...: loads TEXT as m.csv.
table() {
    printf %b "$1" >m.csv
    run tsm-ingest "${@:2}" m.csv
    echo "$status: $output"
}

has_rows() {
    [ "$(stored | wc -l)" -eq "$1" ]
}

# rows FROM TO TEXT: a row for each second, with TEXT after its time.
rows() {
    seq "$((1600000000 + $1))" "$((1600000000 + $2))" | sed "s/\$/$3/"
}

@test "a file needs no option: its name gives the measurement and the database" {
    printf 'Datum;Wert\n05.03.2024;1,5\n' | gzip >Power.CSV.gz
    TSM_DB='' run tsm-ingest Power.CSV.gz
    [[ $status -eq 0 && $output == *"the input goes to 'Power'"* ]]
    [ "$(stored Power)" = 'Power Wert=1.5 1709596800000000000' ]
}

@test "line protocol in a file named .csv stays that; CSV under another name gets a hint" {
    table 'x,a=b v=1 1\n'
    [ "$(stored)" = 'x,a=b v=1 1' ]
    printf 'time;v\n2024-03-05;1\n' >a.txt
    run tsm-ingest a.txt
    [[ $status -eq 3 && $output == *"for CSV give -f csv"* ]]
}

@test "-n prints the decisions as options, and stores nothing" {
    tsm-ingest <<<'other v=1 1'
    table 'Meter 7\r\rDate;Time;K\xfcche;n\r3/15/2024;8:15;1,5;N/A\r3/16/2024;8:15;2;4\r' -n --encoding WINDOWS-1252
    [ "${lines[-2]}" = "tsm-ingest: m.csv: --format csv --encoding WINDOWS-1252 --line-end cr --separator ';' --skip 2 --time Date,Time --date-order mdy --time-zone UTC --decimal , --null N/A --measurement m --types 'Küche:float,n:float'" ]
    [[ $output == *"m.csv: the preamble is passed over: lines 1 to 2"* ]]
    has_rows 1
}

@test "lines may end in CR CR LF" {
    table 'time,v\r\r\n2024-03-05,1\r\r\n\r\r\n2024-03-06,2\r\r\n'
    [[ $status -eq 0 && -z $output ]]
    table '"time","s"\r\r\n"2024-03-07","a\nb"\r\r\n"2024-03-08","c"\r\r\n'
    [[ $status -eq 0 && -z $output ]]
    table 'sep=;\r\r\ntime;v\r\r\n2024-03-09;4\r\r\n'
    [[ $status -eq 0 && -z $output ]]
    run -0 tsm-query -f line 'SELECT sum(v), count(s), last(s) FROM m'
    [ "$output" = 'm sum=7,count=2i,last="c" 0' ]
}

@test "what is ambiguous stores nothing, and names its option" {
    check() {
        table "$2"
        [[ $status -eq 2 && $output == *"$1"* ]]
        has_rows 0
    }
    check --date-order 'time,v\n03/04/2024,1\n'
    check --decimal 'time;v\n2024-03-05;1,234\n'
    check --decimal 'time;v;w\n2024-03-05;1.234;1,5\n'
    check --columns '2024-03-05,1\n2024-03-06,2\n'
    check --encoding 'time,v\n2024-03-05,\xcf\xf0\xe8\xe2\xe5\xf2\n'
    check '--time-format spreadsheet' 'Date,v\n45356.5,1\n'
    check DATE,CLOCK 'Uhrzeit,v\n08:15,1\n'
    table '2024-03-05,\xcf\xf0\xe8\n' --columns time,v --encoding WINDOWS-1251
    [ "$(stored)" = 'm v="При" 1709596800000000000' ]
}

@test "a refusal of the header offers a command that loads the rows" {
    check() {
        rm -rf data
        table "$1"
        [ "$status" -eq 2 ]
        eval "${lines[2]}"
        [ "$(stored | cut -d' ' -f2 | xargs)" = "$2" ]
    }
    check 'Log\n2024-03-05,1\n2024-03-06,2\n' 'c2=1 c2=2'
    check "$(printf '2024-03-0%s,1,2\\n' {1..9})time,v,w\n2024-04-05,3,4\n" 'v=3,w=4'
}

@test "a number is Unix time in the unit that gives a recent year, also with -f csv" {
    for time in 1709625600 1709625600000 1709625600000000 2024030508; do
        table "time,v\n$time,1\n"
        [[ $status -eq 0 && -z $output ]]
    done
    [ "$(stored)" = 'm v=1 1709625600000000000' ]
    table 'time,v\n1709625600000,2\n' -f csv --duplicates last
    [[ $status -eq 0 && -z $output ]]
    [ "$(stored)" = 'm v=2 1709625600000000000' ]
}

@test "rows that do not fit the header are rejected, and not read in another way" {
    for rows in '2024-03-05,21,5\n2024-03-06,22,5\n' 'a\nb\n'; do
        table "time,v\n$rows"
        [[ $status -eq 3 && $output == *"columns than the header's 2"*"2 lines were rejected"* ]]
    done
}

@test "loggers: units below the header, a header as a comment, a zone in the header" {
    table 'TOA5,x\nTIMESTAMP,BattV\nTS,Volts\n,Avg\n2024-03-05 08:15,12.5\n'
    [[ $status -eq 0 && $output == *"the preamble is passed over: line 1"* ]]
    run -0 tsm-ingest m.csv
    [ -z "$output" ]
    run -0 tsm-ingest -n m.csv
    [[ $output == *"the words below the header are passed over: lines 3 to 4"* ]]
    table 'installed,timestamp,v\n2020-01-01,1709626501,1\n' --fields v
    table '"Date Time, GMT-05:00",v\n2024-03-05 03:15:02,2\n'
    table ',0\n2024-03-05 08:15:03,3\n'
    [ "$(stored | cut -d' ' -f2- | xargs)" = '0=3 1709626503000000000 BattV=12.5 1709626500000000000 v=1 1709626501000000000 v=2 1709626502000000000' ]
    table '#YY,v\n2024,1\n' -n
    [[ $output == *"--time '#YY' --time-format %Y "*"--types v:float"* ]]
}

@test "a decimal mark that first comes after the sample is decided then" {
    { echo 'time;a;b' && rows 1 90000 ';950;950' && rows 90001 90001 ';1.200;1.200,5' && rows 90002 90002 ';1;1.300'; } >m.csv
    run -3 tsm-ingest m.csv
    [[ $output == *"say with --decimal whether this has a fraction or thousands: 1.200"* ]]
    [ "$(tsm-query --no-header 'SELECT last(b) FROM m' | cut -d, -f2)" = 1300 ]
}

@test "rejected rows load again by the options of the message" {
    printf 'Zeit;W\n15.03.2024;1,5\n16.03.2024 x;1.240\n' | iconv -t UTF-16 >m.csv
    run -3 tsm-ingest --encoding UTF-16 --rejects bad.csv m.csv
    sed -i 's/ x//' bad.csv
    sed -n 's/.*give the options of m.csv: //p' <<<"$output" | xargs tsm-ingest bad.csv
    [ "$(stored | cut -d' ' -f1,2 | xargs)" = 'm W=1.5 m W=1240' ]
}

@test "a checkpoint does not end inside the hour that comes twice" {
    printf 'time,v\n2024-10-27 02:00,1\n2024-10-27 02:30,2\n' >m.csv
    tsm-ingest --time-zone Europe/Berlin --checkpoint c m.csv
    printf '2024-10-27 02:00,3\n2024-10-27 02:30,4\n' >>m.csv
    tsm-ingest --time-zone Europe/Berlin --checkpoint c m.csv
    has_rows 4
}

@test "a local time that clocks skip is refused, or after the sample rejected" {
    table 'time,v\n2024-03-31 01:59,1\n2024-03-31 02:10,2\n' --time-zone Europe/Berlin
    [[ $status -eq 2 && $output == *"02:10 does not exist"* ]]
    has_rows 0
    { echo time,v && yes '2024-03-31 01:59,' | head -n 70000 && echo '2024-03-31 02:10,2'; } >m.csv
    run -3 tsm-ingest --time-zone Europe/Berlin m.csv
    [[ $output == *'m.csv:70002:'*'clocks skip this local time'* ]]
    table 'time,v\n2018-11-04,1\n' -b day --time-zone America/Sao_Paulo # it has no midnight
    [ "$(stored day)" = 'm v=1 1541300400000000000' ]
    table 'time,v\n2024-03-31 01:59:59,1\n2024-03-31 03:00,2\n' -q --time-zone Europe/Berlin
    [[ $status -eq 0 && -z $output ]]
}

@test "%s does not depend on a zone" {
    printf 'time,v\n1709626500,1\n' >m.csv
    TZ=JST-9 tsm-ingest --time-format %s --time-zone Europe/Berlin m.csv
    [ "$(stored)" = 'm v=1 1709626500000000000' ]
}

@test "rows that replace each other, and rows without a time, are reported, also with -q" {
    table 'time,room,v\n2024-03-05,a,1\n2024-03-06,a,1\n2024-03-05,b,2\n2024-03-06,b,2\n,sum,6\n' -q --fields room,v
    [[ $status -eq 2 && $output == *"m.csv:4: this row has the series and time of line 2"* ]]
    run -3 tsm-ingest -q --fields room,v --duplicates last m.csv
    [[ $output == *"1 line was rejected"* ]]
    table 'time,a,b\n2024-03-07,1,\n2024-03-07,,2\n'
    [[ $status -eq 0 && -z $output ]]
    table 'a,b\n1,2\n' -q
    [[ $status -eq 2 && $output == *"--time now"* ]]
    has_rows 3
}

@test "the measurement tells tags and types" {
    tsm-ingest <<<'m,host=a n=1i,code="x" 1'
    table 'time,host,n,code\n2024-03-05,b,2.0,007\n'
    [ "$(stored | tail -n 1)" = 'm,host=b code="007",n=2i 1709596800000000000' ]
}

@test "a column that is empty in the sample is decided at its first value, with any number of threads" {
    { echo time,a,v,s && rows 1 90000 ,1,NaN, && rows 90001 90001 ,1,2.5,on && rows 90002 190000 ,1,-,unknown; } >m.csv
    for jobs in 1 4; do
        tsm-ingest -q -b "db$jobs" -j $jobs m.csv
        run tsm-query -b "db$jobs" --no-header 'SELECT count(a), sum(v), count(s) FROM m'
        [ "${output#*,}" = 190000,2.5,100000 ]
    done
}

@test "a stray quote costs its row, wherever the pieces end" {
    seq 1600000000 1600059999 | awk 'BEGIN {print "time,s"} {print $1 "," (NR % 1000 == 1 ? "\"open" : NR % 1000 ? "sound" : "5\"")}' >m.csv
    run tsm-ingest --rejects bad.csv --memory 32M m.csv
    [[ $status -eq 3 && $output == *"60 lines were rejected"* ]]
    [ "$(grep -c '"open$' bad.csv)" -eq 60 ]
    has_rows 59940
}

@test "joined files: each rejected row is saved below its own header, and a checkpoint loses none" {
    table 'time,a\n2024-03-05,1\nx,1\ntime,a\n2024-03-06,2\nb,time\n3,2024-03-07\n4,y\n' -v --rejects bad.csv --checkpoint c
    [[ $status -eq 3 && $output == *"m.csv:6: this line is the header"* && $output == *m.csv:8:* ]]
    [ "$(cat bad.csv)" = $'time,a\nx,1\nb,time\n4,y' ]
    echo 5,2024-03-08 >>m.csv
    run -3 tsm-ingest --checkpoint c m.csv
    [ "$(stored | cut -d' ' -f2 | xargs)" = 'a=1 a=2 b=3 b=5' ]
}

@test "a checkpoint goes on in UTF-16 with CR line ends" {
    { echo time,ü && rows 1 90000 ,1; } | tr '\n' '\r' | iconv -f UTF-8 -t UTF-16 >m.csv
    tsm-ingest --encoding UTF-16 --checkpoint c m.csv
    rows 90001 90002 ,1 | tr '\n' '\r' | iconv -t UTF-16LE >>m.csv
    run tsm-ingest --encoding UTF-16 --checkpoint c --summary json m.csv
    [ "$(jq .rows <<<"$output")" -eq 2 ]
    has_rows 90002
}

@test "a live pipe: the first row is stored before a second comes, and SIGTERM ends the wait" {
    tsm-ingest <<<'other v=1 1'
    mkfifo pipe
    tsm-ingest -f csv --measurement m <pipe 2>log 3>&- &
    exec 7>pipe
    printf 'Logger 7\nwhen;v;w\n' >&7
    printf '2024-03-05 08:15;1,5;ERR\n' >&7
    wait_until has_rows 2
    printf '2024-03-05 08:16;2;7\n2024-03-05 08:16;2;OK\n2024-03-05 08:17;3;8' >&7
    wait_until has_rows 3
    kill $!
    wait $! || status=$?
    exec 7>&-
    [ "$status" -eq 1 ]
    [ "$(stored | head -n 1)" = 'm v=1.5,w="ERR" 1709626500000000000' ]
    has_rows 3
    grep -q "began with text, but now has a number: 7.*--types w:string" log
}

@test "wrong options for CSV write nothing" {
    no_daemon "it would make the directory"
    for option in --types=v --skip=x --encoding=none --date-order=dym --trim=1; do
        table 'time,v\n2024-03-05,1\n' "$option"
        [[ $status -eq 2 && ! -e data ]]
    done
}

@test "quoted names do not make a header padded: text keeps its blanks unless --trim is given" {
    local text='time, "a b", room\n1600000000, 1, Hall\n'
    table "$text" -b kept --tags room
    [ "$(stored kept)" = 'm,room=\ Hall a\ b=1 1600000000000000000' ]
    table "$text" -b trimmed --tags room --trim yes
    [ "$(stored trimmed)" = 'm,room=Hall a\ b=1 1600000000000000000' ]
}
