// check returns what is wrong with the formatting and the comparison of the console.
async function check() {
  const { formatted, withLayoutOf } = await import('/ui/format.js');
  const { compare } = await import('/ui/compare.js');
  const faults = [];
  const expect = (got, want) => got === want || faults.push(`got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);

  for (const [source, want] of [
    ['{"b":1.10,"2":[-0,1E+400],"b":"old\\u00e4\\"{,","e":{}}\n', '{\n  "b": 1.10,\n  "2": [\n    -0,\n    1E+400\n  ],\n  "b": "old\\u00e4\\"{,",\n  "e": {}\n}'],
    ['\ufeff[ 12345678901234567890 ,\t"old" ]', '[\n  12345678901234567890,\n  "old"\n]'],
    ['\ufeff<?xml version="1.0"?>\n<a x=\'>\'><b> old&#10;</b>\t<c> </c><!-- <d> --><e/></a>\n',
      '<?xml version="1.0"?>\n<a x=\'>\'>\n  <b> old&#10;</b>\n  <c> </c>\n  <!-- <d> -->\n  <e/>\n</a>'],
    ['<a><p><b>1</b> <i>2</i> old</p><q xml:space="preserve"><r/> </q><s><![CDATA[</s>]]></s></a>',
      '<a>\n  <p><b>1</b> <i>2</i> old</p>\n  <q xml:space="preserve"><r/> </q>\n  <s><![CDATA[</s>]]></s>\n</a>'],
  ]) {
    expect(formatted(source), want);
    expect(withLayoutOf(source, want), source);
    expect(withLayoutOf(source, want.replace('old', 'new')), source.replace('old', 'new'));
  }
  expect(withLayoutOf('{"a":1,"b":2}\n', '{\n  "b": 2,\n  "c": [\n    3.0\n  ]\n}'), '{"b":2,"c":[3.0]}\n');
  for (const [source, deleted] of [['<a><p>Dr. <b>Ann</b> <i>Lee</i></p></a>', 'Dr. '], ['<a><b><c>1</c></b><d>\n</d></a>', '<c>1</c>']]) {
    expect(withLayoutOf(source, formatted(source).replace(deleted, '')), source.replace(deleted, ''));
  }
  expect(formatted('{"b":[2,1],"a":{}}', true), '{\n  "a": {},\n  "b": [\n    2,\n    1\n  ]\n}');
  const many = 200000;
  for (const other of ['', 'a;b', '{"a":1}\n{"a":2}', '{"a":', '<a><b></a>', '<a>', '<a/>text', '['.repeat(many) + ']'.repeat(many), '<a>'.repeat(many),
    '<!--'.repeat(many), `<${'a'.repeat(many)}`, `<a ${'"'.repeat(many)}`]) expect(formatted(other), null);

  const { decode, encode } = await import('/ui/payload.js');
  const hl7 = (charset, name) => `MSH|^~\\&${'|'.repeat(16)}${charset}\rPID|${name}\r`;
  const saved = (charset, before, typed) => {
    try {
      return atob(encode(hl7(charset, typed), btoa(hl7(charset, before))));
    } catch {
      return null;
    }
  };
  for (const [charset, bytes, text] of [['8859/1', 'M\xfcller', 'Müller'], ['8859/2', '\xa3ukasz', 'Łukasz'], ['8859/15', '\xa4', '€'], ['', '\xc3\xbc', 'ü']]) {
    expect(decode(btoa(hl7(charset, bytes))), hl7(charset, text));
    for (const before of ['Doe', bytes]) expect(saved(charset, before, text), hl7(charset, bytes));
  }
  expect(saved('8859/1', '\xc3\xbc', 'üä'), hl7('8859/1', '\xc3\xbc\xc3\xa4'));
  expect(saved('8859/1', '\x80', '€€'), hl7('8859/1', '\x80\x80'));
  expect(saved('BIG-5', 'Doe', 'Roe'), hl7('BIG-5', 'Roe'));
  for (const [charset, typed] of [['8859/1', 'Ł'], ['8859/1', '€'], ['BIG-5', '王']]) expect(saved(charset, 'Doe', typed), null);
  expect(decode(btoa(hl7('', 'M\xfcller'))), null);

  const { hasMessages } = await import('/ui/cluster.js');
  for (const workflows of [[], [{}]]) expect(hasMessages({ adapterId: 'a', program: {}, workflows }), workflows.length > 0);

  const lists = Array.from({ length: 63 }, (_, i) => [...(i + 1).toString(2).slice(1)]);
  const longest = (a, b) => a.length && b.length && (a[0] === b[0] ? 1 + longest(a.slice(1), b.slice(1)) : Math.max(longest(a.slice(1), b), longest(a, b.slice(1))));
  for (const a of lists) {
    for (const b of lists) {
      const runs = compare(a, b);
      expect(runs.flatMap((run) => run.before).join(), a.join());
      expect(runs.flatMap((run) => (run.same ? run.before : run.after)).join(), b.join());
      expect(runs.flatMap((run) => (run.same ? run.before : [])).length, longest(a, b));
    }
  }
  return faults.join('\n');
}
