# The samples of TestOutputsOfSQL. A parameter that is cast to a type and then to text shows what a column of that type would store.
read-numbers:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select 9007199254740993 as c, 10.50 as b, 0.1::float8 as a
        result: row
read-infinity:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select 'inf'::float8 as a, '-inf'::real as b, 'Infinity' as c
        result: row
read-others:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select 'Bölt'::char(6) as a, true as b, null as c, '{"n":1.50}'::jsonb as d, array[1, 2] as e
        result: row
read-rows:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select generate_series(1, 2) as n
        result: rows
read-times:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select date '2024-07-01' as a, timestamp '2024-07-01 00:30:00.25' as b, time '00:30' as c
        result: row
read-time-with-zone:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select timestamptz '2024-07-01 00:30+02' as a
        result: row
read-text-in-bytea:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select '<order/>'::bytea as a
        result: row
read-bytes:
  input: 'x'
  services:
    - sql:
        url: $DATABASE
        statement: select decode('00ff', 'hex') as a
        result: row
write-values:
  input: '{"price": 10.50, "note": null}'
  services:
    - sql:
        url: $DATABASE
        statement: select $1::numeric::text as a, $2::jsonb::text as b, $3::text as c
        values: [this.price, this, this.note]
        result: row
write-time-with-offset:
  input: '2024-07-01T00:30:00+02:00'
  services:
    - sql:
        url: $DATABASE
        statement: select $1::timestamp::text as a
        values: [content().string()]
        result: row
write-hex:
  input: '\x4142'
  services:
    - sql:
        url: $DATABASE
        statement: select encode($1::bytea, 'hex') as a
        values: [content().string()]
        result: row
write-floats:
  input: '1000000'
  services:
    - sql:
        url: $DATABASE
        statement: select $1::text as a, $2::varchar as b, $3::numeric::text as c
        values: [this.float64(), 1 / this, this.float64()]
        result: row
