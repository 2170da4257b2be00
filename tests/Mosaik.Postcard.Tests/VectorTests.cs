using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;

namespace Mosaik.Postcard.Tests;

/// <summary>
/// Checks every postcard vector in tests/vectors/wire.json. Encoding vectors are also decoded. An unknown entry, type or category fails the
/// test.
/// </summary>
public sealed class VectorTests
{
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;
    private static readonly PostcardSerializer Serializer = new(new Key32Converter());

    public static TheoryData<string, string> Names(string category)
    {
        var data = new TheoryData<string, string>();
        foreach (var vector in Vectors().Where(v => v.GetProperty("category").GetString() == category))
            data.Add(vector.GetProperty("name").GetString()!, vector.GetRawText());
        return data;
    }

    [Theory]
    [InlineData("varint", 15)]
    [InlineData("zigzag", 16)]
    [InlineData("varint-decode", 5)]
    [InlineData("varint-reject", 8)]
    [InlineData("postcard", 53)]
    [InlineData("postcard-decode", 3)]
    [InlineData("postcard-reject", 11)]
    public void Categories_are_complete(string category, int count) => Assert.Equal(count, Names(category).Count);

    [Theory]
    [MemberData(nameof(Names), "varint")]
    [MemberData(nameof(Names), "zigzag")]
    public void Integers(string name, string json)
    {
        var vector = new Vector(json);
        Assert.Equal(name, vector.Name);
        RoundTrip(vector, vector.TypeOr("u64"), vector.Value.GetString()!);
    }

    [Theory]
    [MemberData(nameof(Names), "varint-decode")]
    [MemberData(nameof(Names), "postcard-decode")]
    public void Decodes(string name, string json)
    {
        var vector = new Vector(json);
        var text = vector.TypeOr("") switch
        {
            "u16" => Text(Serializer.Decode<ushort>(vector.Bytes)),
            "u32" => Text(Serializer.Decode<uint>(vector.Bytes)),
            "u64" => Text(Serializer.Decode<ulong>(vector.Bytes)),
            "DateTime<Utc>" =>
                Serializer.Decode<DateTimeOffset>(vector.Bytes).ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", Invariant),
            "BTreeSet<u8>" => $"[{string.Join(", ", Serializer.Decode<SortedSet<byte>>(vector.Bytes))}]",
            var type => throw new InvalidOperationException($"{name}: unknown type {type}"),
        };
        Assert.Equal(vector.Root.GetProperty("expectedText").GetString(), text);
    }

    [Theory]
    [MemberData(nameof(Names), "varint-reject")]
    [MemberData(nameof(Names), "postcard-reject")]
    public void Rejects(string name, string json)
    {
        var vector = new Vector(json);
        var bytes = vector.Bytes;
        var result = vector.TypeOr("") switch
        {
            "u16" => Serializer.TryDecode<ushort>(bytes, out _),
            "u32" => Serializer.TryDecode<uint>(bytes, out _),
            "u64" => Serializer.TryDecode<ulong>(bytes, out _),
            "bool" => Serializer.TryDecode<bool>(bytes, out _),
            "Option<u8>" => Serializer.TryDecode<byte?>(bytes, out _),
            "enum[A,B,C]" => Serializer.TryDecode<Side>(bytes, out _),
            "string" => Serializer.TryDecode<string>(bytes, out _),
            "Vec<u64>" => Serializer.TryDecode<List<ulong>>(bytes, out _),
            "char" => Serializer.TryDecode<Rune>(bytes, out _),
            "[u8;32]" => Serializer.TryDecode<ThirtyTwoBytes>(bytes, out _),
            "f64" => Serializer.TryDecode<double>(bytes, out _),
            "Version" => Serializer.TryDecode<SemanticVersion>(bytes, out _),
            var type => throw new InvalidOperationException($"{name}: unknown type {type}"),
        };
        var expected = vector.Root.GetProperty("expectedError").GetString() switch
        {
            "varint-range" => PostcardError.VarintRange,
            "end-of-input" => PostcardError.EndOfInput,
            "invalid-bool" => PostcardError.InvalidBool,
            "invalid-option" => PostcardError.InvalidOption,
            "invalid-variant" => PostcardError.InvalidVariant,
            "invalid-utf8" => PostcardError.InvalidUtf8,
            "invalid-char" => PostcardError.InvalidChar,
            "invalid-value" => PostcardError.InvalidValue,
            var error => throw new InvalidOperationException($"{name}: unknown error {error}"),
        };
        Assert.Equal(expected, result.Error);
        Assert.InRange(result.Offset, 0, bytes.Length);
    }

    [Theory]
    [MemberData(nameof(Names), "postcard")]
    public void Values(string name, string json)
    {
        var vector = new Vector(json);
        var value = vector.Value;
        switch (vector.TypeOr(""))
        {
            case "bool": RoundTrip(vector, value.GetBoolean()); break;
            case "f32": RoundTrip(vector, value.GetSingle()); break;
            case "f64":
                RoundTrip(vector, value.ValueKind == JsonValueKind.Number
                    ? value.GetDouble()
                    : BitConverter.UInt64BitsToDouble(ulong.Parse(value.GetProperty("bits").GetString()!, NumberStyles.HexNumber, Invariant)));
                break;
            case "char": RoundTrip(vector, Rune.GetRuneAt(value.GetString()!, 0)); break;
            case "string": RoundTrip(vector, value.GetString()!); break;
            case "bytes": RoundTripBytes(vector, Convert.FromHexString(value.GetProperty("hex").GetString()!)); break;
            case "Vec<u8>": RoundTripBytes(vector, Numbers<byte>(value)); break;
            case "[u8;3]": RoundTripFixed(vector, Fill<ThreeBytes>(Numbers<byte>(value))); break;
            case "()": RoundTrip(vector, new Unit()); break;
            case "(u8,string)": RoundTrip(vector, (value[0].GetByte(), value[1].GetString()!)); break;
            case "Option<u32>": RoundTrip<uint?>(vector, value.ValueKind == JsonValueKind.Null ? null : value.GetUInt32()); break;
            case "Option<Option<u8>>": RoundTrip(vector, new Optional<byte?>(null)); break;
            case "enum[A,B,C]": RoundTrip(vector, (Side)"ABC".IndexOf(value.GetString()!, StringComparison.Ordinal)); break;
            case "enum[A,B(u16)]": RoundTrip<AOrB>(vector, new AOrB.B(value.GetProperty("B").GetUInt16())); break;
            case "enum of 201 unit variants": RoundTrip(vector, (ManyVariants)value.GetProperty("index").GetInt32()); break;
            case "Vec<u32>": RoundTripSequence(vector, Numbers<uint>(value)); break;
            case "BTreeSet<Digest>": RoundTripDigests(vector, value.GetArrayLength()); break;
            case "BTreeMap<string,u64>":
                var entries = value.EnumerateObject().ToDictionary(p => p.Name, p => p.Value.GetUInt64());
                RoundTripEquivalent(vector, new Dictionary<string, ulong>(entries.Reverse()));
                RoundTripEquivalent(vector, new SortedDictionary<string, ulong>(entries, StringComparer.Ordinal));
                break;
            case "Ipv4Addr": RoundTripFixed(vector, Fill<FourBytes>(IPAddress.Parse(value.GetString()!).GetAddressBytes())); break;
            case "Ipv6Addr": RoundTripFixed(vector, Fill<SixteenBytes>(IPAddress.Parse(value.GetString()!).GetAddressBytes())); break;
            case "IpAddr": RoundTrip(vector, IPAddress.Parse(value.GetString()!)); break;
            case "SocketAddr":
                var endPoint = IPEndPoint.Parse(value.GetString()!);
                Assert.Equal(vector.Expected, Hex(Serializer.Encode(endPoint)));
                endPoint.Address = new IPAddress(endPoint.Address.GetAddressBytes());
                RoundTrip(vector, endPoint);
                break;
            case "Duration":
                var exact = new TimeSpan(value.GetProperty("secs").GetInt64() * TimeSpan.TicksPerSecond)
                    + new TimeSpan(value.GetProperty("nanos").GetInt64() / 100);
                Assert.Equal(exact, Serializer.Decode<TimeSpan>(vector.ExpectedBytes));
                if (value.GetProperty("nanos").GetInt64() % 100 == 0)
                    RoundTrip(vector, exact);
                break;
            case "DateTime<Utc>":
                Timestamp(vector, value.GetString()!);
                break;
            case "Version": RoundTrip(vector, new SemanticVersion(value.GetString()!)); break;
            case "RelayUrl": RoundTrip(vector, value.GetString()!); break;
            case "Digest": RoundTripFixed(vector, Fill<ThirtyTwoBytes>(vector.ExpectedBytes)); break;
            case "u8" or "i8" or "u16" or "i32":
                RoundTrip(vector, vector.TypeOr(""), value.GetRawText());
                break;
            case var type: throw new InvalidOperationException($"{name}: unknown type {type}");
        }
    }

    private static void Timestamp(Vector vector, string text)
    {
        var exact = DateTimeOffset.Parse(text.Length > 28 ? text[..27] + "Z" : text, Invariant);
        Assert.Equal(exact, Serializer.Decode<DateTimeOffset>(vector.ExpectedBytes));
        Assert.Equal(exact.UtcDateTime, Serializer.Decode<DateTime>(vector.ExpectedBytes));

        // Nanoseconds below 100 do not fit the CLR type, so only that vector cannot be produced.
        if (text.Length <= 28 || text.EndsWith("00Z", StringComparison.Ordinal))
        {
            RoundTrip(vector, exact);
            RoundTrip(vector, exact.ToOffset(TimeSpan.FromHours(5)));
            RoundTrip(vector, exact.UtcDateTime);
        }
    }

    private static void RoundTripDigests(Vector vector, int count)
    {
        var bytes = vector.ExpectedBytes;
        Assert.Equal(count, bytes[0]);
        var keys = Enumerable.Range(0, count)
            .Select(i => Serializer.Decode<Key32>(bytes.AsSpan(1 + (32 * i), 32))).Reverse().ToHashSet();
        RoundTripEquivalent(vector, keys);
    }

    private static void RoundTripBytes(Vector vector, byte[] bytes)
    {
        RoundTrip(vector, bytes);
        RoundTrip(vector, bytes.ToList());
        Assert.Equal(vector.Expected, Hex(Serializer.Encode<Memory<byte>>(bytes)));
        Assert.Equal(vector.Expected, Hex(Serializer.Encode<ReadOnlyMemory<byte>>(bytes)));
        Assert.Equal(bytes, Serializer.Decode<ReadOnlyMemory<byte>>(vector.ExpectedBytes).ToArray());
        Assert.Equal(bytes, Serializer.Decode<Memory<byte>>(vector.ExpectedBytes).ToArray());
    }

    private static void RoundTripSequence(Vector vector, uint[] numbers)
    {
        RoundTrip(vector, numbers);
        RoundTrip(vector, numbers.ToList());
        RoundTrip(vector, new Queue<uint>(numbers));
    }

    private static void RoundTrip(Vector vector, string type, string number)
    {
        switch (type)
        {
            case "u8": RoundTrip(vector, byte.Parse(number, Invariant)); break;
            case "i8": RoundTrip(vector, sbyte.Parse(number, Invariant)); break;
            case "u16": RoundTrip(vector, ushort.Parse(number, Invariant)); break;
            case "i16": RoundTrip(vector, short.Parse(number, Invariant)); break;
            case "i32": RoundTrip(vector, int.Parse(number, Invariant)); break;
            case "u64":
                RoundTrip(vector, ulong.Parse(number, Invariant));
                if (uint.TryParse(number, Invariant, out var u32))
                    RoundTrip(vector, u32);
                break;
            case "i64": RoundTrip(vector, long.Parse(number, Invariant)); break;
            case "u128": RoundTrip(vector, UInt128.Parse(number, Invariant)); break;
            case "i128": RoundTrip(vector, Int128.Parse(number, Invariant)); break;
            default: throw new InvalidOperationException($"unknown type {type}");
        }
    }

    private static void RoundTrip<T>(Vector vector, T value)
    {
        Assert.Equal(vector.Expected, Hex(Serializer.Encode(value)));
        Assert.Equal(value, Serializer.Decode<T>(vector.ExpectedBytes, PostcardForm.Canonical));
    }

    private static void RoundTripEquivalent<T>(Vector vector, T value)
    {
        Assert.Equal(vector.Expected, Hex(Serializer.Encode(value)));
        Assert.Equivalent(value, Serializer.Decode<T>(vector.ExpectedBytes, PostcardForm.Canonical), strict: true);
    }

    private static void RoundTripFixed<T>(Vector vector, T value)
        where T : unmanaged
    {
        Assert.Equal(vector.Expected, Hex(Serializer.Encode(value)));
        var decoded = Serializer.Decode<T>(vector.ExpectedBytes, PostcardForm.Canonical);
        Assert.Equal(
            System.Runtime.InteropServices.MemoryMarshal.AsBytes([value]).ToArray(),
            System.Runtime.InteropServices.MemoryMarshal.AsBytes([decoded]).ToArray());
    }

    private static T Fill<T>(ReadOnlySpan<byte> bytes)
        where T : unmanaged => System.Runtime.InteropServices.MemoryMarshal.Read<T>(bytes);

    private static T[] Numbers<T>(JsonElement array)
        where T : System.Numerics.INumber<T> =>
        [.. array.EnumerateArray().Select(e => T.Parse(e.GetRawText(), Invariant))];

    private static string Text(IFormattable value) => value.ToString(null, Invariant);

    private static string Hex(byte[] bytes) => Convert.ToHexStringLower(bytes);

    private static JsonElement.ArrayEnumerator Vectors() =>
        JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors("wire.json"))).RootElement.GetProperty("vectors").EnumerateArray();

    private sealed class Vector(string json)
    {
        public JsonElement Root { get; } = JsonElement.Parse(json);

        public string Name => Root.GetProperty("name").GetString()!;

        public string Expected => Root.GetProperty("expected").GetString()!;

        public byte[] ExpectedBytes => Convert.FromHexString(Expected);

        public JsonElement Value => Root.GetProperty("inputs").GetProperty("value");

        public byte[] Bytes => Convert.FromHexString(Root.GetProperty("inputs").GetProperty("bytes").GetString()!);

        public string TypeOr(string fallback) =>
            Root.GetProperty("inputs").TryGetProperty("type", out var type) ? type.GetString()! : fallback;
    }
}
