using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Converts postcard-encoded table keys to sort keys: byte strings that sort in the same order as the keys
/// (docs/protocol/tables.md#sort-keys).
/// </summary>
/// <remarks>
/// <para>The key type is flattened into fields, each with a function that reads the postcard form and writes the sortable form. For example,
/// the key (5, "a") becomes <c>81 05</c> (sign and length, value) followed by <c>61 00 00</c> (bytes, terminator).</para>
/// <para>Sort keys are persisted and must be the same on all replicas. The fields are therefore derived from the key's layout (schema), which
/// the replicas verify, instead of from the .NET type. This also lets the CLI write keys. A layout lists its types in <c>Nodes</c>, and its
/// top-level types in <c>Roles</c>. The first role is the key.</para>
/// </remarks>
internal sealed class TableKeyEncoder
{
    private const int MaxVisitedTypes = 256;

    private readonly Field[] _fields;
    private readonly List<PostcardConverter?>? _converters; // by type index; null if only the layout is known, not the .NET types
    private int _visitedTypeCount;

    /// <exception cref="NotSupportedException">The type cannot be ordered.</exception>
    public TableKeyEncoder(Layout layout, int typeIndex, List<PostcardConverter?>? converters = null)
    {
        _converters = converters;
        _fields = CreateFields(layout, typeIndex);
    }

    /// <summary>Converts one field. Returns false for malformed input. WriteNumber and WriteBytes return true only to allow chaining.</summary>
    private delegate bool Transcoder(ref PostcardReader reader, ref PostcardWriter writer, List<int>? signedEnumOffsets);

    /// <summary>
    /// Whether the key contains an enum with negative values. Enums are encoded as unsigned numbers, so those values sort last. Readers
    /// correct the order with <see cref="SignedEnumOrder"/>, which needs the enums' byte offsets in the sort key (<c>signedEnumOffsets</c>).
    /// </summary>
    public bool HasSignedEnums { get; private set; }

    /// <summary>Whether the key is a single string or byte array. A prefix can then match part of the string instead of whole fields.</summary>
    private bool IsSingleString => _fields is [{ TypeName: "string" or "bytes" }];

    private string FieldTypes => field ??= FormatFieldTypes(_fields);

    /// <exception cref="NotSupportedException">The type cannot be ordered.</exception>
    public static TableKeyEncoder Create<T>()
    {
        if (EncoderCache<T>.Instance is { } encoder)
            return encoder;
        var builder = new LayoutBuilder();
        var layout = builder.Build([("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<T>())]);
        return EncoderCache<T>.Instance = new(layout, layout.Roles[0].Type, builder.Converters);
    }

    public static TableKeyEncoder Create(Layout layout) => new(layout, layout.Roles[0].Type);

    /// <summary>Returns the sort key and the offsets of its signed enums. Together, they can serve as a bound of a key range.</summary>
    /// <exception cref="ArgumentException">The bytes are not a key of the type.</exception>
    public KeyBound EncodeBound(ReadOnlySpan<byte> key)
    {
        var signedEnumOffsets = HasSignedEnums ? new List<int>() : null;
        scoped var reader = new PostcardReader(key);
        var writer = new PostcardWriter(stackalloc byte[128]);
        try
        {
            return Write(_fields, ref reader, ref writer, signedEnumOffsets) && reader.IsAtEnd
                ? new(writer.Written.ToArray(), signedEnumOffsets?.ToArray() ?? [])
                : throw new ArgumentException("The key must be a valid value of the table's key type.", nameof(key));
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Whether an application's key has a <see cref="DateTime"/> of the local kind, which postcard marks with a suffix.</summary>
    public bool HasLocalTime(ReadOnlySpan<byte> key)
    {
        var suffix = "+00:00"u8;
        if (_converters is null || key.IndexOf(suffix) < 0)
            return false;
        scoped var reader = new PostcardReader(key);
        var writer = new PostcardWriter(stackalloc byte[128]);
        var hasLocalTime = false;
        foreach (var field in _fields)
        {
            hasLocalTime |= field.Write(ref reader, ref writer, null) && field.TypeName is "timestamp" or "nullable [timestamp]"
                && key[..^reader.Remaining].EndsWith(suffix);
        }

        writer.Dispose();
        return hasLocalTime;
    }

    /// <summary>Returns the range of sort keys that start with a prefix. A string prefix omits its two-byte terminator.</summary>
    public (KeyBound From, KeyBound To) GetPrefixRange<TPrefix>(TPrefix prefix)
    {
        if (prefix is null)
            throw new ArgumentNullException(nameof(prefix));
        var encoder = Create<TPrefix>();
        if (encoder != this && !FieldTypes.StartsWith(encoder.FieldTypes, StringComparison.Ordinal))
        {
            throw new ArgumentException(
                "The prefix must have the types of the key's first members. "
                + $"The key is {FieldTypes}, and the prefix is {encoder.FieldTypes}.",
                nameof(prefix));
        }

        var (lowerBound, signedEnumOffsets) = encoder.EncodeBound(CanonicalCodec<TPrefix>.Instance.Converter.Encode(in prefix));
        lowerBound = IsSingleString ? lowerBound[..^2] : lowerBound;

        // Incrementing the prefix could change an enum's bytes. Append 0xff instead, which works because no encoded field starts with 0xff.
        if (signedEnumOffsets.Length > 0)
            return (new(lowerBound, signedEnumOffsets), new([.. lowerBound, byte.MaxValue], signedEnumOffsets));

        // Increment the prefix to get the upper bound. For an empty prefix, use 0xff, which is greater than every sort key.
        var incrementIndex = lowerBound.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        byte[] upperBound = incrementIndex < 0
            ? [byte.MaxValue]
            : [.. lowerBound.AsSpan(0, incrementIndex), (byte)(lowerBound[incrementIndex] + 1)];
        return (new KeyBound(lowerBound, []), new KeyBound(upperBound, []));
    }

    private static string FormatFieldTypes(Field[] fields) => string.Concat(fields.Select(static field => $"[{field.TypeName}]"));

    private static bool Write(Field[] fields, ref PostcardReader reader, ref PostcardWriter writer, List<int>? signedEnumOffsets)
    {
        foreach (var field in fields)
        {
            if (field.IsSignedEnum)
                signedEnumOffsets?.Add(writer.Written.Length);
            if (!field.Write(ref reader, ref writer, signedEnumOffsets))
                return false;
        }

        return true;
    }

    /// <summary>
    /// Writes one byte with the sign and length, and then only the significant bytes. Small numbers stay short, so more fields fit into the
    /// first eight bytes of the sort key, which the index compares first.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static bool WriteNumber(ref PostcardWriter writer, UInt128 bits, bool isNegative)
    {
        var length = 16 - ((int)UInt128.LeadingZeroCount(isNegative ? ~bits : bits) / 8);
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, bits);
        writer.WriteByte((byte)(isNegative ? 0x7f - length : 0x80 + length)); // long negative numbers sort first, long positive ones last
        writer.WriteRaw(bytes[^length..]);
        return true;
    }

    public static bool WriteNumber(ref PostcardWriter writer, Int128 number) => WriteNumber(ref writer, (UInt128)number, number < 0);

    /// <summary>
    /// Writes a byte string, terminated by two zero bytes. It escapes 00 as 00 01, fe as fe fe, and ff as fe ff, which preserves the order and
    /// ensures that the result never starts with ff.
    /// </summary>
    private static bool WriteBytes(ref PostcardWriter writer, scoped ReadOnlySpan<byte> bytes)
    {
        foreach (var value in bytes)
        {
            writer.WriteByte(Math.Min(value, (byte)0xfe));
            if (value == 0)
                writer.WriteByte(1);
            else if (value >= 0xfe)
                writer.WriteByte(value);
        }

        writer.WriteRaw([0, 0]);
        return true;
    }

    private static Field CreateStringField(string name) =>
        new(name, static (ref reader, ref writer, _) => reader.TryReadBytes(out var bytes) && WriteBytes(ref writer, bytes));

    private static Field CreateUnsignedField(string name) =>
        new(name, static (ref reader, ref writer, _) => reader.TryReadUInt128(out var number) && WriteNumber(ref writer, number, isNegative: false));

    private static Field CreateNumberField<T>(string name, Func<T, Int128> toInteger)
        where T : struct => new(name, (ref reader, ref writer, _) =>
            CanonicalCodec<T>.Instance.Converter.TryRead(ref reader, out var value) && WriteNumber(ref writer, toInteger(value)));

    private static Field CreateIdField<T>(string name, Func<T, byte[]> toBytes)
        where T : struct => new(name, (ref reader, ref writer, _) =>
            CanonicalCodec<T>.Instance.Converter.TryRead(ref reader, out var value) && WriteBytes(ref writer, toBytes(value)));

    private static Field CreateOptionalField(Field[] inner) => new($"nullable {FormatFieldTypes(inner)}", (ref reader, ref writer, enumOffsets) =>
        reader.TryReadOption(out var hasValue)
        && WriteNumber(ref writer, hasValue ? 1 : 0)
        && (!hasValue || Write(inner, ref reader, ref writer, enumOffsets)));

    private Field[] CreateFields(Layout layout, int typeIndex)
    {
        if (++_visitedTypeCount > MaxVisitedTypes)
            throw new NotSupportedException("The type is recursive, or has more than 256 members.");
        var node = layout.Nodes[typeIndex];
        if (node.Kind == NodeKind.Record)
            return [.. node.Members.SelectMany(member => CreateFields(layout, member.Type))];
        var field = (node.Kind, node.Name) switch
        {
            (NodeKind.Signed, _) => CreateNumberField<Int128>("integer", static number => number),
            (NodeKind.Unsigned or NodeKind.Enum or NodeKind.Flags, _) => CreateUnsignedField(node.IsEnum ? $"enum {node.Name}" : "integer"),
            (NodeKind.Option, _) => CreateOptionalField(CreateFields(layout, node.Members[0].Type)),
            (NodeKind.Sequence, _) when layout.Nodes[node.Members[0].Type] is { Kind: NodeKind.Scalar, Name: "byte" } => CreateStringField("bytes"),
            (NodeKind.Scalar, "string" or "char") => CreateStringField("string"),
            (NodeKind.Scalar, "bool") => CreateNumberField<bool>(node.Name, static value => value ? 1 : 0),
            (NodeKind.Scalar, "byte") => CreateNumberField<byte>("integer", static number => number),
            (NodeKind.Scalar, "sbyte") => CreateNumberField<sbyte>("integer", static number => number),
            (NodeKind.Scalar, "timestamp") => CreateNumberField<DateTimeOffset>(node.Name, static time => time.UtcTicks),
            (NodeKind.Scalar, nameof(TimeSpan)) => CreateNumberField<TimeSpan>(node.Name, static time => time.Ticks),
            (NodeKind.Scalar, nameof(DateOnly)) => CreateNumberField<DateOnly>(node.Name, static date => date.DayNumber),
            (NodeKind.Scalar, nameof(TimeOnly)) => CreateNumberField<TimeOnly>(node.Name, static time => time.Ticks),
            (NodeKind.Scalar, nameof(Guid)) => CreateIdField<Guid>(node.Name, static id => id.ToByteArray(bigEndian: true)),
            (NodeKind.Scalar, "id") => CreateIdField<UniqueId>(node.Name, static id => id.AsSpan().ToArray()),
            _ => throw new NotSupportedException(
                $"{(node.Name is [_, ..] name ? name : "A collection")} has no order in a table. Use strings, integers, enums, Guids, dates, times "
                + "or byte arrays, or a tuple or record of those."),
        };

        // A layout does not record whether an enum is signed. Treat a value with the top bit set as negative, unless the .NET type is known
        // to be ulong-based.
        var hasTopBitValue = node.IsEnum && node.Members.Any(static member => member.Tag > long.MaxValue);
        var isSigned = hasTopBitValue && Type.GetTypeCode(_converters?[typeIndex]?.Type) != TypeCode.UInt64;
        HasSignedEnums |= isSigned;
        return [field with { IsSignedEnum = isSigned }];
    }

    private sealed record Field(string TypeName, Transcoder Write, bool IsSignedEnum = false);

    private static class EncoderCache<T>
    {
        public static TableKeyEncoder? Instance { get; set; }
    }
}
