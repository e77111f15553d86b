"""Prints generated cases as JSON lines: an expression, a document, and the text that decimal and str give, or null for a failure."""
import decimal
import json
import math
import operator
import random
from decimal import Decimal

decimal.setcontext(decimal.Context(prec=500, rounding=decimal.ROUND_HALF_UP))
random.seed(5)


def number():
    if random.random() < 0.2:
        n = Decimal(2 ** random.choice([7, 31, 32, 53, 63, 64]) + random.randint(-1, 1))
    else:
        n = Decimal(random.randrange(10 ** random.choice([1, 3, 4, 9, 16, 19, 30]))).scaleb(-random.choice([0, 0, 1, 2, 3, 9]))
    return -n if random.random() < 0.3 else n


def case(expression, want):
    if isinstance(want, bool):
        want = str(want).lower()
    elif isinstance(want, (int, Decimal)):
        want = format(Decimal(want).normalize() + 0, "f")
    print(json.dumps([expression, document, want]))


for _ in range(200):
    a, c = number(), number()
    b = random.choice([number(), number(), a, a + 1, a + Decimal("1e-9")])
    text = "".join(random.choices("ab 1üß€漢😀\u0308", k=random.randrange(12)))
    low = random.randint(0, len(text))
    high = low + random.randint(1, 5)
    document = f'{{"a": {a:f}, "b": {b:f}, "c": {c:f}, "padded": " {a:040f}", "text": {json.dumps(text)}, "low": {low}, "high": {high}}}'
    for symbol, name in zip("+ - * == != < <= > >=".split(), "add sub mul eq ne lt le gt ge".split()):
        case(f"this.a {symbol} this.b", getattr(operator, name)(a, b))
    case("this.a % this.b", a % b if b else None)
    case("this.a / this.b * this.b", a if b else None)
    case("(this.a / this.b).round_to(4).number()", (a / b).quantize(Decimal("1e-4")) if b else None)
    case("-this.a - this.b * (this.c + 0.1) / 8", -a - b * (c + Decimal("0.1")) / 8)
    case('json("a") + 0', a)
    case("(this.a * 100).floor()", math.floor(a * 100))
    case("this.a.ceil()", math.ceil(a))
    case("this.a.round()", a.to_integral_value())
    case("this.a.abs()", abs(a))
    case("this.a.pow(3)", a**3)
    case("this.a.bool()", bool(a))
    case("this.padded.number()", a)
    for bits in 8, 16, 32, 64:
        case(f"this.padded.int{bits}()", a if a == int(a) and -(2 ** (bits - 1)) <= a < 2 ** (bits - 1) else None)
        case(f"this.a.uint{bits}()", a if a == int(a) and 0 <= a < 2**bits else None)
    for name in "and", "or", "xor":
        case(f"this.a.bitwise_{name}(this.b)", getattr(int, f"__{name}__")(int(a), int(b)) if a == int(a) and b == int(b) else None)
    for call, function in {
        "sum()": sum, "min()": min, "max()": max, "sort().1.number()": lambda x: sorted(x)[1], "unique().length()": lambda x: len(set(x)),
        "find(this.b)": lambda x: x.index(b), "find_all(this.b).length()": lambda x: x.count(b),
    }.items():
        case("[this.a, this.b, this.c]." + call, function([a, b, c]))
    case("[this.a].contains(this.b)", a == b)
    case('[{"n": this.a}] != [{"n": this.b}]', a != b)
    case('"%+015.2f".format(this.a.number())', format(a.quantize(Decimal("0.01")) + 0, "+015f"))
    case('"%012d".format(this.padded)', "%012d" % int(a) if a == int(a) else None)
    case('"%v".format(this.a * 1)', a)
    case("this.text.length()", len(text))
    case("this.text.slice(this.low, this.high)", text[low:high])
    case("this.text.slice(-this.high)", text[-high:])
    case("this.text.slice(0, -this.high)", text[:-high])
    case("this.text.slice(0, 5)", text[:5])
    case('this.text.index_of("€")', text.find("€"))
    case("this.text.reverse()", text[::-1])
    case('"%-8.6s|".format(this.text)', "%-8.6s|" % text)
    case("range(0, this.high, 3).string()", json.dumps(list(range(0, high, 3))).replace(" ", ""))
