using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// One member of an <see cref="IndexDefinition"/>: its place in the JSON, and how its value is normalized. The normalization uses no culture,
/// time zone or Unicode table, because those differ between replicas.
/// </summary>
internal sealed record IndexMember(IndexType Type, params IndexStep[] Path)
{
    public const int MaxDepth = 8;

    private const uint KeyMemberFlag = 16; // added to the encoded type

    private static readonly SearchValues<byte> TimestampCharacters = SearchValues.Create("0123456789-+:.TZ"u8);

    /// <summary>Whether ASCII letters in a string value are converted to lowercase.</summary>
    public bool IgnoresCase { get; init; }

    /// <summary>Whether property names match regardless of the case of ASCII letters.</summary>
    public bool IgnoresNameCase { get; init; }

    public (byte[] Name, Int128 Value)[] EnumNames { get; init; } = [];

    /// <summary>The <see cref="KeyFieldPath"/> of a member of the table's key, whose <see cref="Path"/> is only its name. Otherwise empty.</summary>
    public byte[] KeySteps { get; init; } = [];

    public bool IsInKey => KeySteps.Length > 0;

    public string Name => Path is [] ? IsInKey ? "key" : "value" : (IsInKey ? "key." : "") + string.Join('.', Path.Select(static step => Encoding.UTF8.GetString(step.Name)));

    public static IndexMember? Decode(ref PostcardReader reader)
    {
        if (!reader.TryReadVariant(2 * KeyMemberFlag, out var type) || type % KeyMemberFlag > (uint)IndexType.Scalar || !reader.TryReadBool(out var ignoresCase)
            || !reader.TryReadBool(out var ignoresNameCase) || !reader.TryReadCount(2, out var depth) || depth > MaxDepth)
            return null;
        var path = new IndexStep[depth];
        for (var i = 0; i < depth; i++)
        {
            if (!reader.TryReadUtf8(out var name) || !reader.TryReadBytes(out var defaultJson))
                return null;
            path[i] = new(name.ToArray(), defaultJson.ToArray());
        }

        if (!reader.TryReadCount(2, out var count))
            return null;
        var names = new (byte[], Int128)[count];
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadUtf8(out var name) || !reader.TryReadInt128(out var value))
                return null;
            names[i] = (name.ToArray(), value);
        }

        var member = new IndexMember((IndexType)(type % KeyMemberFlag), path) { IgnoresCase = ignoresCase, IgnoresNameCase = ignoresNameCase, EnumNames = names };
        return type < KeyMemberFlag ? member : reader.TryReadBytes(out var steps) && !steps.IsEmpty ? member with { KeySteps = steps.ToArray() } : null;
    }

    public void Encode(ref PostcardWriter writer)
    {
        writer.WriteVariant((uint)Type + (IsInKey ? KeyMemberFlag : 0));
        writer.WriteBool(IgnoresCase);
        writer.WriteBool(IgnoresNameCase);
        writer.WriteCount(Path.Length);
        foreach (var step in Path)
        {
            writer.WriteBytes(step.Name);
            writer.WriteBytes(step.Default);
        }

        writer.WriteCount(EnumNames.Length);
        foreach (var (name, value) in EnumNames)
        {
            writer.WriteBytes(name);
            writer.WriteInt128(value);
        }

        if (IsInKey)
            writer.WriteBytes(KeySteps);
    }

    /// <summary>Appends the key of the member's JSON value.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public IndexKeyKind WriteKey(scoped ReadOnlySpan<byte> json, ref PostcardWriter writer)
    {
        var isValid = json is [(byte)'"', .. var text, (byte)'"']
            ? JsonPathScanner.TryUnescape(text, out var unescaped) && TryWriteText(unescaped, ref writer)
            : TryWriteLiteral(json, ref writer);
        if (isValid)
            return IndexKeyKind.Value;
        var isNull = json.SequenceEqual("null"u8);
        writer.WriteByte(isNull ? IndexKeyWriter.Null : IndexKeyWriter.Invalid);
        return isNull ? IndexKeyKind.Null : IndexKeyKind.Invalid;
    }

    private static bool TryParseInteger(ReadOnlySpan<byte> text, out Int128 number) =>
        Int128.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number);

    private static bool TryWriteInteger(scoped ReadOnlySpan<byte> text, ref PostcardWriter writer)
    {
        if (Utf8Parser.TryParse(text, out long small, out var length) && length == text.Length)
            return TableKeyEncoder.WriteNumber(ref writer, small);
        return TryParseInteger(text, out var number)
            ? TableKeyEncoder.WriteNumber(ref writer, number)
            : UInt128.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var large) && TableKeyEncoder.WriteNumber(ref writer, large, isNegative: false);
    }

    // The JSON reader assumes the local time zone for a time without an offset, so such a time first gets the offset Z.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static bool TryParseTimestamp(ReadOnlySpan<byte> text, out DateTimeOffset time)
    {
        const int DateLength = 10, MaxLength = 48;
        time = default;
        if (text.Length is < DateLength or > MaxLength || text.ContainsAnyExcept(TimestampCharacters))
            return false;
        if (text[DateLength..].StartsWith("T24"u8))
            return false; // only .NET 11 reads this as the next midnight, and replicas on all runtimes must compute the same key
        var end = text.Length == DateLength ? "T00:00Z\""u8 : text[DateLength..].ContainsAny("Z+-"u8) ? "\""u8 : "Z\""u8;
        Span<byte> json = stackalloc byte[1 + text.Length + end.Length];
        json[0] = (byte)'"';
        text.CopyTo(json[1..]);
        end.CopyTo(json[^end.Length..]);
        var reader = new Utf8JsonReader(json);
        return reader.Read() && reader.TryGetDateTimeOffset(out time);
    }

    private bool TryWriteLiteral(scoped ReadOnlySpan<byte> text, ref PostcardWriter writer) => Type switch
    {
        IndexType.Integer or IndexType.Enum => TryWriteInteger(text, ref writer),
        IndexType.Boolean or IndexType.Scalar when text.SequenceEqual("true"u8) || text.SequenceEqual("false"u8) =>
            IndexKeyWriter.WriteBoolean(ref writer, text[0] == 't'),
        IndexType.Decimal or IndexType.Scalar =>
            Utf8Parser.TryParse(text, out decimal number, out var length) && length == text.Length && IndexKeyWriter.WriteDecimal(ref writer, number),
        _ => false,
    };

    private bool TryWriteText(scoped ReadOnlySpan<byte> text, ref PostcardWriter writer) => Type switch
    {
        IndexType.String or IndexType.Scalar => Utf8.IsValid(text) && IndexKeyWriter.WriteString(ref writer, text, IgnoresCase),
        IndexType.Integer or IndexType.Decimal => TryWriteLiteral(text, ref writer),
        IndexType.Enum => ParseEnum(text) is { } number && TableKeyEncoder.WriteNumber(ref writer, number),
        IndexType.Guid => Utf8Parser.TryParse(text, out Guid id, out var length, 'D') && length == text.Length && IndexKeyWriter.WriteGuid(ref writer, id),
        IndexType.Timestamp => TryParseTimestamp(text, out var time) && TableKeyEncoder.WriteNumber(ref writer, time.UtcTicks),
        IndexType.Duration =>
            Utf8Parser.TryParse(text, out TimeSpan span, out var length, 'c') && length == text.Length && TableKeyEncoder.WriteNumber(ref writer, span.Ticks),
        IndexType.Bytes => new byte[text.Length] is var bytes && Base64.DecodeFromUtf8(text, bytes, out _, out var length) == OperationStatus.Done
            && IndexKeyWriter.WriteString(ref writer, bytes.AsSpan(0, length), ignoresCase: false),
        _ => false,
    };

    private Int128? ParseEnum(ReadOnlySpan<byte> text)
    {
        if (FindEnumValue(text) is { } value)
            return value;
        if (TryParseInteger(text[Ascii.Trim(text)], out var number))
            return number;
        Int128? flags = Int128.Zero;
        foreach (var part in text.Split((byte)','))
            flags |= FindEnumValue(text[part][Ascii.Trim(text[part])]); // an unknown name makes the result null
        return flags;
    }

    private Int128? FindEnumValue(ReadOnlySpan<byte> text)
    {
        Int128? otherCaseValue = null;
        foreach (var (name, value) in EnumNames)
        {
            if (text.SequenceEqual(name))
                return value;
            if (otherCaseValue is null && JsonPathScanner.EqualsIgnoringAsciiCase(text, name))
                otherCaseValue = value;
        }

        return otherCaseValue;
    }
}

/// <summary>One property on the path to an indexed member.</summary>
/// <param name="Name">The JSON name in UTF-8.</param>
/// <param name="Default">The JSON value of the indexed member if this property is missing. It is empty if the member has no constant default.</param>
internal readonly record struct IndexStep(byte[] Name, byte[] Default);

/// <summary>How an indexed JSON value is read. The numbers are stored.</summary>
internal enum IndexType
{
    String,
    Integer,
    Decimal,
    Boolean,
    Enum,
    Guid,
    Timestamp,
    Duration,
    Bytes,

    /// <summary>Any string, number or Boolean that an application's converter has written.</summary>
    Scalar,
}
