#!/usr/bin/env bats
# tests/tools/csv_cells.bats: CSV with units, odd lines, preambles, annotations.
# shellcheck disable=SC2016 # tables have dollar signs
bats_require_minimum_version 1.5.0
load choices
load ../lib/testbed

setup() {
    enter_test
    export TSM_DATA=data TSM_DB=db
}

# again OPTION...: loads m.csv into an empty directory.
again() {
    rm -rf data
    run tsm-ingest "$@" m.csv
    echo "$status: $output"
}

# table TEXT OPTION...: the same for TEXT, in which each @ is the next minute.
table() {
    printf %b "$1" | perl -pe 's/@/sprintf "2024-03-15T10:%02d:00Z", $n++/ge' >m.csv
    again "${@:2}"
}

points() {
    [ ! -d data/data/db ] || tsm-inspect export -b db data | grep -v '^#'
}

# gave STATUS FIELDS: the fields of all rows.
gave() {
    local got
    got=$(points | sed -E 's/^m //; s/ [0-9]+$//' | paste -sd' ')
    echo "stored: $got"
    [[ $status -eq $1 && $got == "$2" ]]
}

# reads TEXT FIELDS OPTION...: the options that -v shows give the same.
reads() {
    table "$1" -v "${@:3}"
    gave 0 "$2"
    eval "again $(sed -n 's/.*m.csv: --format csv//p' <<<"$output")"
    gave 0 "$2"
}

# names OPTIONS FIELDS: the last message has the options, and they load the file.
names() {
    [[ $output == *" $1"* ]]
    eval "again $1"
    gave 0 "$2"
}

# bats test_tags=quick
@test "a unit that all numbers of a column have is taken off" {
    reads 'time,p\n@,31.25 W\n@,[N/A]\n@,0\n@,-4 W\n' 'p=31.25 p=0 p=-4' --units p:W
    reads 'time;p\n@;1.234,5°C\n@;1.240°C\n' 'p=1234.5 p=1240'
    reads 'time,p\n@,"$1,200.50"\n@,-$3\n@,($4)\n' 'p=1200.5 p=-3 p=-4'
    reads 'time,p\n@,"1,5%"\n' 'p=1.5'
    reads 'time,p\n@,15min\n' 'p=15i' --types p:integer
    for name in 15min 3A 1.2M 1.5B '7 Main'; do
        table "time,p\n@,$name\n"
        gave 0 "p=\"$name\""
    done
    again --units p:Main
    gave 0 p=7
}

# bats test_tags=quick
@test "another unit is converted or rejected, and a string field keeps its units" {
    table 'time,p\n@,900 W\n@,1.001 kW\n@,2.5 MW\n'
    gave 2 ''
    names '--units p:W' 'p=900 p=1001 p=2500000'
    run -2 tsm-ingest m.csv # the field has numbers now
    [[ $output == *'--units p:W'* ]]
    run tsm-ingest --units p:W m.csv
    gave 0 'p=900 p=1001 p=2500000'
    table 'time,p\n@,512 MiB\n@,1.5 GiB\n@,3 V\n' --units p:MiB
    gave 3 'p=512 p=1536'
    again --units q:W
    gave 2 ''
    table 'time,p\n@,1.5K\n@,2M\n' --units p:1
    gave 0 'p=1500 p=2000000'
    table 'time,p\n@,5 W\n' --types p:string
    run tsm-ingest m.csv
    gave 0 'p="5 W"'
    run -2 tsm-ingest --units p:W m.csv
    table 'time,p\n,kW\n@,1.5\n' -v
    [[ $output == *'--units p:kW'* ]]
    again --units p:W
    gave 0 p=1500
}

@test "words for no value leave the type open; text that follows None is rejected" {
    table 'time,a,b\n@,1,---\n@,2,NA\n@,3,No Data\n'
    gave 0 'a=1 a=2 a=3'
    { echo time,a,b && seq -f %.0f,1,none 1600000000 1600050000 && echo 1600050001,1,rain; } >m.csv
    again --memory 32M
    [[ $status -eq 3 && $output == *'again with --types b:string'* ]]
}

@test "a sample that speaks against the usual reading of numbers stores nothing" {
    table 'time;v\n@;950\n@;1.200\n'
    gave 2 ''
    names '--decimal ,' 'v=950 v=1200'
    table 'time,a,v\n@,0.5,"0,125"\n@,0.5,"1,250"\n'
    gave 2 ''
    names '--decimal ,' 'a=0.5,v=0.125 a=0.5,v=1.25'
    table "time,v\n@,M\n$(printf '@,M\\n@,%s.5\\n' 1 2 3 4 5)"
    gave 2 ''
    names '--null M' 'v=1.5 v=2.5 v=3.5 v=4.5 v=5.5'
    reads 'time,v\n@,"1,05"\n@,"2,5"\n' 'v=1.05 v=2.5'
}

@test "rows may lack their last empty cells, but one that was cut is rejected" {
    reads 'time,a,b\n@,1,\n@,2\n@,3,4\n' 'a=1 a=2 a=3,b=4'
    reads 'time,a,b\n@,1\n@,2\n@,3' 'a=1 a=2 a=3'
    table 'time,a,b\n@,1\n@,2\n@,3,4\n@,5'
    gave 3 'a=1 a=2 a=3,b=4'
    [[ $output == *'seems to be cut off'* ]]
    table 'room,time,a\nhall,@,1\nthe room at the end of the'
    [ "$status" -eq 3 ]
    table 'time,a,b\n@,1,2\n@,3\n@,5,6\n'
    gave 3 'a=1,b=2 a=5,b=6'
    names '--short-rows keep' 'a=1,b=2 a=3 a=5,b=6'
    table 'time,a\n@,1\n@,2,3\n'
    gave 3 a=1
    names '--long-rows keep' 'a=1 a=2,column3=3'
}

@test "totals, comments and a footer are passed over, as -n says, and other lines on request" {
    reads 'time,a\n@,1\n# restart\n@,2\n-----\nTotal:,3\n\nAll values are provisional\n' 'a=1 a=2'
    [[ $output != *warning* ]]
    again -n
    [[ $output == *'comments are passed over: lines 3, 5, 6'*'text are passed over: line 8'* ]]
    again --skip-rows empty
    gave 3 'a=1 a=2'
    reads '```csv\ntime,a\n@,1\n@,2\n```\n' 'a=1 a=2'
    for line in 'sensor lost' '#VALUE!,5' ',5'; do
        table "time,a\n@,1\n$line\n@,2\n"
        gave 3 'a=1 a=2'
        names '--skip-rows untimed' 'a=1 a=2'
    done
    table 'time,a\n@,1\n2024-02-31,2\n' --skip-rows untimed
    gave 3 a=1
}

@test "a whole row with an empty time is untimed, also with a date in another column" {
    table 'n,time,info,v\n1,,Ann,\n2,,1990-01-01,\n3,@,,61\n4,@,,59\n' --time time
    gave 3 'n=3,v=61 n=4,v=59'
    names '--skip-rows untimed' 'n=3,v=61 n=4,v=59'
    table 'n,time,v\n1,@,61\n2,,@,59\n3,@,58\n' --skip-rows untimed # A cell has moved.
    gave 3 'n=1,v=61 n=3,v=58'
}

@test "a preamble may have any length, also beyond the sample" {
    for lines in 299 1000; do
        for form in '# note %g' 'key%g,5' 'Some words, and no. %g'; do
            table "$(seq -f "$form" $lines)\nwhen;a\n@;1\n@;2\n"
            gave 0 'a=1 a=2'
        done
    done
    table "$(seq -f 'This is the line %g of a long preamble' 10000)\ntime,a\n@,1\n" --memory 32M
    gave 0 a=1
    table "$(seq -f 'one of many settings of a device %g,5' 10000)\ntime,a\n@,1\n" --memory 32M
    gave 0 a=1
}

@test "the header is told from a small table above it, and from units below it" {
    reads 'Site,Height,Built\nHill,12,1.2.1999\nYear,a,b\n2001,1,2\n2002,3,4\n' 'a=1,b=2 a=3,b=4'
    reads ',box,box,box\n,a,b,c\n,Avg,Avg,Avg\nYYYY,[W],[W],[W]\n@,1,2,3\n@,4,5,6\n' \
        'a=1,b=2,c=3 a=4,b=5,c=6'
    reads 'time,a\n2024-03-15,10:00,1\n2024-03-15,10:01,2\n' 'a=1 a=2'
    reads '"time","a"\n"1",@,5\n"2",@,6\n' 'a=5 a=6'
    reads 'time,a,b\nUTC,m,1\n@,1,2\n' 'a=1,b=2'
    reads 'Site,By,For,Type,No\nHill,us,all,mast,7\nYear,a,,,\n2001,1,,,\n2002,3,,,\n' 'a=1 a=3'
    reads 'time,a,a,a_2\n@,1,2,3\n' 'a=1,a_2=3,a_3=2'
    table 'time,a,time,b\n@,1,@,2\n'
    gave 2 ''
}

@test "rows above the largest table are not taken for a preamble" {
    reads 'when,a\n@,1\nwhen,a,b\n@,2,3\n@,4,5\n' 'a=1 a=2,b=3 a=4,b=5'
    table "$(seq -f @,%g 9)\ntime,a\n@,10\n"
    gave 2 ''
    names '--skip 9' a=10
}

@test "a file without a header gets options that load all its rows" {
    table 'Logger 7\n1;@;1,5\n2;@;2,5\n'
    gave 2 ''
    names '--skip 1 --columns c1,timestamp,c3' 'c1=1,c3=1.5 c1=2,c3=2.5'
    table '20240315,7\n20240316,8\n'
    names '--columns date,c2' 'c2=7 c2=8'
    table 'Soil,1,2,3,4,5\nPeriods,1\n2024,1,x,999999999\n2024,2,x,999999999\n'
    [[ $output == *'--skip 2 --columns'* ]]
}

@test "columns may be aligned by blanks" {
    reads 'Station 7, hill\n# time    a   b\n @   1.5  "x y"\n @\t-2    z \n' \
        'a=1.5,b="x y" a=-2,b="z"'
    table 'time a b\n@ 1 2\n@   4\n@   5\n@   6\n' --separator blanks
    gave 3 'a=1,b=2'
}

@test "the headers of influx write: types, defaults, formats and further columns" {
    table 'k|measurement,room|tag|hall,n|long|7,x|ignored,t|dateTime:number\nair,,,1,5\n' --precision ns
    [ "$(points)" = 'air,room=hall n=7i 5' ]
    reads 't|dateTime;a|double:,.;b|boolean:on:off;d|duration
@;1.234;on;-1m2.5s\n@;1,234;off;3ms\n' \
        'a=1234,b=true,d=-62500000000i a=1.234,b=false,d=3000000i'
    table '#constant measurement,air\n#constant,tag,site,x\n#timezone +0100
#concat,dateTime:02/01/2006 15h04,${d} ${c}\nd|ignored,c|ignored,v\n02/01/1970,01h01,1\n'
    [ "$(points)" = 'air,site=x v=1 86460000000000' ]
    reads 'time|tag|long\n@|a|1\n' 'long=1,tag="a"'
}

@test "negative numbers of accountants get an option that keeps them" {
    table 'time,v\n@,10\n@,(30)\n@,5\n@,2.5-\n'
    [[ $status -eq 3 && $output != *--null* ]]
    names '--negative accounting' 'v=10 v=-30 v=5 v=-2.5'
    table 'time;v\n@;(1.200,5)\n@;3-\n@;5\n'
    gave 2 ''
    names '--negative accounting' 'v=-1200.5 v=-3 v=5'
    reads 'time,v,s\n@,(5%),(1)\n@,3%,a\n@,-,b\n' 's="(1)",v=-5 s="a",v=3 s="b"' \
        --negative accounting
    table 'time;v\n@;30,-\n@;(-1)\n@;()\n@;(2)\n' --negative accounting --types v:integer
    gave 3 v=-2i
    reads 'time,note\n@,(1)\n' 'note="(1)"'
    table 'time,v\n@,1\n@,<0.5\n'
    [[ $output == *'to discard such cells, give --null'* ]]
    table 'time,p\n@,1 W\n@,x\n@,2 W\n'
    [[ $output == *'--units p:W'* ]]
}

@test "a checkpoint does not pass over the rows that a failed load has lost" {
    { echo timestamp,room,v && seq -f %.0f,a,1 1600000000 1600050000; } >m.csv
    echo 1600000000,b,2 | cat m.csv - | gzip -1 >m.csv.gz
    run -3 tsm-ingest --memory 32M --checkpoint place m.csv.gz
    run -3 tsm-ingest --memory 32M --checkpoint place m.csv.gz
    eval "$(choice 1) && $(choice 2)"
    [ "$(points | grep -c ^m,room=)" -eq 50002 ]
    { echo timestamp,b && seq -f %.0f,none 1600000000 1600050000 && echo 1600050001,rain; } >n.csv
    run -3 tsm-ingest --memory 32M --checkpoint place n.csv
    run -0 tsm-ingest --memory 32M --checkpoint place --types b:string n.csv
    [ "$(points | grep -c '^n ')" -eq 50002 ]
}

@test "a rejected duplicate, when it is corrected, replaces no stored row" {
    table 'time,v\n2024-01-01,1\n2024-01-01,x\n' --duplicates keep --rejects bad.csv
    [[ $status -eq 3 && $output == *'to load bad.csv again'*'--duplicates keep'* ]]
    sed -i s/x/2/ bad.csv
    tsm-ingest --measurement m --duplicates keep bad.csv
    [ "$(points | cut -d' ' -f1,2 | xargs)" = 'm v=1 m,duplicate=2 v=2' ]
}

@test "a query needs no --units, and no option for a column that it does not use" {
    printf 'time;p;x\n2024-01-01;900 W;1.200\n' >a.csv
    printf 'time;p;x\n2024-01-02;1.5 kW;1.300\n' >b.csv
    printf 'time;p;x\n2024-01-03;3 V;1\n' >c.csv
    run -0 tsm-query -f line --measurement m 'SELECT sum(p) FROM m' a.csv b.csv
    [ "$output" = 'm sum=2400 0' ]
    run -3 tsm-query -f line --measurement m 'SELECT sum(p) FROM m' a.csv c.csv
    [[ $output == *'is W, not V'* ]]
    run -2 tsm-query -f line 'SELECT sum(x) FROM a' a.csv
    run -0 eval "$(choice 2)"
    [ "$output" = 'a sum=1200 0' ]
}

# Each line has a table, and the fields that each offered command stores.
@test "each command that a doubt about cells offers stores its reading" {
    local line refusal n
    while IFS='|' read -r -u 4 -a line; do
        table "${line[0]}"
        gave 2 ''
        refusal=$output
        for ((n = 1; n < ${#line[@]}; n++)); do
            rm -rf data
            run eval "$(choice $n "$refusal")"
            gave 0 "${line[n]}"
        done
    done 4<<'END'
time,p,q\n@,1.5 kW,2 V\n|p=1.5,q=2|p="1.5 kW",q="2 V"
time\tv\n@\t1.200\n|v=1.2|v=1200
time,v\n@,"1,5"\n|v=1.5|v="1,5"
time,v\n@,-9999\n@,1\n|v=1|v=-9999 v=1
time,p,z\n@,2.5 W,007\n|p=2.5,z=7|p="2.5 W",z=7|p=2.5,z="007"|p="2.5 W",z="007"
END
}

@test "a stored field neither rounds whole numbers nor takes fractions as strings unasked" {
    tsm-ingest <<<'m f=1,s="off" 1'
    printf 'time,f\n2024-01-01,9007199254740993\n' >m.csv
    run -3 tsm-ingest m.csv
    [[ $output == *'--types f:float'* ]]
    printf 'time,s\n2024-01-01,1.5\n' >m.csv
    run -2 tsm-ingest m.csv
    eval "$(choice 1)"
    [ "$(points | tail -n 1)" = 'm s="1.5" 1704067200000000000' ]
}

@test "stored rows do not make an hour a part of the time" {
    table 'date,hour,v\n2024-01-01,0,1\n2024-01-01,1,2\n'
    printf 'date,hour,v\n2024-01-01,2,3\n' >m.csv
    run -2 tsm-ingest m.csv
    run eval "$(choice 1)"
    gave 0 'v=1 v=2 v=3'
}

@test "numbers that add up do not make a row one of totals, and a label is no word for totals" {
    rows="date;v\n$(printf '2024-01-0%s;1,5\\n' 1 2 3 4 5)"
    table "${rows}2024-01-05;7,5\n"
    gave 2 ''
    reads "${rows}2024-01-06;7,5\n" 'v=1.5 v=1.5 v=1.5 v=1.5 v=1.5 v=7.5'
    reads 'who,time,v\nAda,@,1\nMax,,1\n' 'v=1,who="Ada"'
    table 'who,time,v\nMax,@,1\nMax,,2\n'
    gave 3 'v=1,who="Max"'
}

@test "names are proposed for a day of the year in a file without a header" {
    table '2023,41,2,10,0,58,7\n2023,41,2,10,0,59,8\n'
    names '--columns year,c2,month,day,hour,minute,c7' 'c2=41,c7=7 c2=41,c7=8'
    [[ $(points) == *'=8 1675990740000000000' ]]
    table '2023,41,58,7\n2023,41,59,8\n'
    names '--columns year,doy,hhmm,c4' 'c4=7 c4=8'
    [[ $(points) == *'=8 1675990740000000000' ]]
    table '777,2023,50\n41,58,7\n41,59,8\n41,100,9\n'
    [[ $output == *'--skip 1 --columns doy,hhmm,c3 m.csv' ]]
    again --skip 1 --columns doy,hhmm,c3
    [[ $output == *"--time doy,hhmm --time-format '%j %H%M' --first-year 2023"* ]]
    table '41,58,7\n41,59,8\n41,60,9\n'
    [[ $output == *'--columns c1,c2,c3 m.csv' ]]
}

@test "between semicolons only a cell proves the decimal mark, and no size does" {
    reads 'time;v\n@;812.345\n@;0.125\n' 'v=812.345 v=0.125'
    reads 'time;v;w\n@;-12.340;1.5\n' 'v=-12.34,w=1.5'
    reads 'time,v\n@,950\n@,1.200\n' 'v=950 v=1.2'
    table 'time;v\n@;812.345\n@;813\n'
    gave 2 ''
}

@test "sections may repeat their leading fields, but not change a value" {
    local a=2024-03-15 b=2024-03-16 h='# host;interval;timestamp'
    local first="$h;u\nx;600;$a;1\nx;601;$b;2\n"
    table "$first$h;v\nx;600;$a;3\nx;601;$b;4\n$h;w\nx;601;$b;5\n"
    [[ $output != *replaces* ]]
    gave 0 '#\ host="x",interval=600,u=1,v=3 #\ host="x",interval=601,u=2,v=4,w=5'
    table "time;host;u\n$a;x;1\n$b;y;2\ntime;host;v\n$a;x;3\n$b;y;4\n"
    gave 0 'host="x",u=1,v=3 host="y",u=2,v=4'
    for other in "v\ny;600;$a;3\ny;601;$b;4" "v\nx;5;$a;3\nx;6;$b;4" \
        "v;u\nx;600;$a;3;7\nx;601;$b;4;8"; do
        table "$first$h;$other\n"
        [[ $status -eq 3 && $output == *'series and time of line 2, but another'* ]]
    done
}

# Each line has a table, its options, the column and the advice that one message must name, what
# the user adds to the advice, the fields that are then stored, and their time if it matters.
@test "a rejection or refusal names its column, and its advice loads the file" {
    local text options column advice added fields when
    while IFS='|' read -r -u 4 text options column advice added fields when; do
        eval "table ${text@Q} $options"
        [[ $status -eq 2 || $status -eq 3 ]]
        [[ $output == *"${column:+"'$column"}"* && $output == *" $advice"* ]]
        eval "again $advice $added"
        gave 0 "$fields"
        [[ -z $when || $(points) == *" $(date -ud "$when" +%s)000000000" ]]
    done 4<<'END'
time,"P\n(kW)"\n@,1\n||P|--skip 2 --columns 'time,P_(kW)'||P_(kW)=1
time,p\\\n@,1\n||p|--skip 1 --columns time,p_||p_=1
time,k\\,v\n@,a,1\n|--tags 'k\'|k|--skip 1 --columns time,k_,v|--tags k_|m,k_=a v=1
time,v,time\n@,1,2\n||time|--skip 1 --columns time,v,time_3||time_3=2,v=1
time,v\n@,1\n@,it's off\n||v|--null 'it'\''s off'||v=1
time,v\n@,1\n@,off\n||v|--types v:string||v="1" v="off"
time,v\n@,1.5\n|--types v:integer|v|--types v:integer,v:float||v=1.5
time,v\n@,yes\n|--fields v:boolean|v|--types v:string|--fields v:boolean|v="yes"
time,v\n@,1\n@,(2)\n||v|--negative accounting||v=1 v=-2
time,v\n@,1\n@,2 W\n||v|--units v:W||v=1 v=2
time,v\n@,1 W\n@,2 V\n|--units v:W|v|--null '2 V'|--units v:W|v=1
time,v\n@,1.5\n@,"2,5"\n||v|--decimal ,||v=1.5 v=2.5
time;v\n@;1,234\n||v|--decimal .||v=1234
time;v\n@;950\n@;1.200\n||v|--decimal .||v=950 v=1.2
time,v\n@,0.5\n@,9007199254740993\n||v|--types v:float||v=0.5 v=9007199254740992
time,it's\n@,0.5\n@,9007199254740993\n||it|--types 'it'\''s:float'||it's=0.5 it's=9007199254740992
time,k\n@,a\\\n|--tags k|k|--fields|k|k="a\\"
time,k\n@,a#!~#\n|--tags k|k|--fields|k|k="a#!~#"
time,k,v\n@,,1\n|--measurement-column k|k|--measurement|m|v=1
name,tags,time,v\nn,x,@,1\n||tags|--measurement|m|name="n",tags="x",v=1
time,v\n@,1\n|--fields w|w|--fields|v|v=1
time,v\n@,1\n|--tags v --fields v|v|--fields|v|v=1
time,v\n@,1\n|--time t|t|--time|time|v=1
day,v\n03/04/2024,1\n||day|--date-order dmy||v=1|2024-04-03
day,v\n15.03.55,1\n|--date-order dmy|day|--first-year 1969|--date-order dmy|v=1|2055-03-15
time,v\n1710000000000,1\n|--precision s|time|--precision|ms|v=1|2024-03-09T16:00
time,v\n2024_03_15,1\n|--time-format %F|time|--time-format|%Y_%m_%d|v=1|2024-03-15
time,v\n2024-01-15 10:00 CST,1\n|||--time-zone|America/Chicago|v=1|2024-01-15T16:00
time,z,v\n2024-03-15 10:00,,1\n|--time-zone-column z|time|--time-zone|UTC --time-zone-column z|v=1|2024-03-15T10:00
time,v\n@,1\n,2\n@,3\n|||--skip-rows untimed||v=1 v=3
time,v,w\n@,1,2\n@,3\n|||--short-rows keep||v=1,w=2 v=3
time,v\n@,1\n@,2\n@,3,4\n|||--long-rows keep||v=1 v=2 column3=4,v=3
time,v\n@,\xe4\n|||--encoding WINDOWS-1252||v="ä"
END
}

@test "names of rows shift no column" {
    for rows in '"41",@,1,5\n"42",@,2,6' '7,@,1,5\n9,@,2,6' '"a",@,1,5\n"b",@,2,6'; do
        table "date,v,w\n$rows\n" --fields v
        gave 0 'v=1 v=2'
    done
    table 'date,v\n7,@,1\n@,2\n@,3\n'
    gave 3 'v=2 v=3'
    table 'time,v\n"4",1700000000,1\n"5",1700000001,2\n' --precision s
    [[ $status -ne 0 && $output == *'add a separator before it'* ]]
    table ',time,v\n"4",1700000000,1\n"5",1700000001,2\n' --fields v
    gave 0 'v=1 v=2'
}

@test "a misspelt field does not advance the checkpoint" {
    table 'time,v,w\n@,1,2\n' --checkpoint saved --fields w,typo
    gave 2 ''
    run tsm-ingest --checkpoint saved --fields w,v m.csv
    gave 0 'v=1,w=2'
    echo '{"time":1800000000,"v":3,"w":4}' >m.jsonl
    run -0 tsm-ingest --checkpoint saved --fields w,typo m.jsonl
    [[ $output == *"no line has a tag or field 'typo'"* ]]
    run tsm-ingest --checkpoint saved --fields w,v m.jsonl
    gave 0 'v=1,w=2 v=3,w=4'
}

@test "a row of units converts integers that come out whole" {
    printf 'time,v\n,W\n2024-03-01,900\n' >first.csv
    table 'time,v\n,kW\n@,1\n@,1.001\n@,1.0005\n' --types v:integer --measurement m first.csv
    [[ $output == *'invalid integer in W: 1.0005 kW'* ]]
    gave 3 'v=900i v=1000i v=1001i'
}

@test "line protocol that would land in 1970 needs its precision" {
    for pair in s: ms:000 us:000000; do
        run -1 tsm-ingest -d early -b db <<<"m v=1 1700000000${pair#*:}"
        [[ $output == *"is in 1970"*"--precision ${pair%:*}, or --precision ns"* ]]
    done
    [ -z "$(tsm-inspect export early)" ]
    now=$(date +%s)
    printf '%s\n' "m v=1 $now" 'm v=2 5' >mixed.lp
    run -3 tsm-ingest -d early -b db mixed.lp
    [[ $output == *"mixed.lp:1: "*'--precision s,'* ]]
    [ "$(tsm-inspect export early)" = 'm v=2 5' ]
    run -0 tsm-ingest -q -d early -b db --precision ns mixed.lp
    tsm-inspect export early | tsm-ingest -q -d again -b db --precision ns
    [ "$(tsm-inspect export again)" = $'m v=2 5\nm v=1 '"$now" ]
    seq -f 'm v=1 %.0f00000000' 0 50000 | tsm-ingest -n
    run -1 tsm-ingest -n --precision ms <<<'m v=1 700000001'
    [[ $output == *'give --precision s, or write it in nanoseconds'* ]]
    tsm-ingest -n --precision ns <<<'m v=1 700000001000000'
    for time in '' 5 1000000000 1700000000000000000; do
        run -0 tsm-ingest -n <<<"m v=1 $time"
        [ -z "$output" ]
    done
}

@test "a stored field keeps its type in a later shard, and rejects the cells of another" {
    local pair
    for pair in '1.5 NL62' '1.5 <0.1' '1.5 true' 'true maybe' 'true 3.5' '1i 1.5' '1u -1'; do
        table "time,v\n@,${pair% *}\n"
        printf 'time,v\n2024-06-01,%s\n' "${pair#* }" >m.csv
        run -3 tsm-ingest m.csv
        [ "$(points | wc -l)" -eq 1 ]
    done
    table 'time,v,s\n@,1i,x\n'
    printf 'time,v,s\n2024-06-01,2.0,true\n' >m.csv
    run tsm-ingest m.csv
    gave 0 's="x",v=1i s="true",v=2i'
}

@test "leading zeros are not lost in a stored field, or after the sample" {
    table 'time,zip\n@,12345\n'
    printf 'time,zip\n2024-06-01,01234\n' >m.csv
    run -2 tsm-ingest m.csv
    eval "$(choice 1)"
    { echo timestamp,v && seq -f %.0f,0.5 1600000000 1600050000 && echo 1600050001,007; } >n.csv
    run -3 tsm-ingest --memory 32M n.csv
    [[ $output == *'would lose the leading zeros; give --types v:float'* ]]
}

@test "tabs may follow a closing quote, unless they separate the cells" {
    reads 'time,v,s\n@,"-1,099.14"\t,a\n@,"-18.00"\t\t,"b"\t\n' 's="a",v=-1099.14 s="b",v=-18'
    reads 'time\ts\tv\tw\n@\t"a"\t\t1\n' 's="a",w=1'
}

@test "a doubt is never stored, be it after the sample or in a later load" {
    local usual odd
    for odd in 1:-9999 1:-999.90 1:007 '$1:€1' '1:$1'; do
        usual=${odd%:*}
        { echo time,v && seq 1600000000 1600099999 | sed "s/$/,$usual/"; } >m.csv
        echo "1700000000,${odd#*:}" >>m.csv
        again
        [[ $status -eq 3 && $output == *'1 line was rejected'* ]]
    done
    printf 'time,v\n1700000000,-9999\n1700000001,-998\n' >m.csv
    run -2 tsm-ingest m.csv
    eval "$(choice 1)"
    [ "$(tsm-query -f line 'SELECT min(v) FROM m')" = 'm min=-998 1700000001000000000' ]
    tsm-ingest --types v:float m.csv
    [ "$(tsm-query -f line 'SELECT min(v) FROM m')" = 'm min=-9999 1700000000000000000' ]
}

@test "amounts with both decimal marks do not become text unasked" {
    table 'time,v\n@,1.83\n@,"419,22"\n@,"-3,91"\n'
    [ "$status" -eq 2 ]
    eval "$(choice 1)"
    status=0
    gave 0 'v=1.83 v=419.22 v=-3.91'
}
