using System.Buffers.Binary;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Converts postcard-encoded table keys to sort keys: byte strings that sort in the same order as the keys
/// (docs/protocol/tables.md#sort-keys).
/// </summary>
/// <remarks>
/// Sort keys are persisted, so they must be the same on all nodes. They are therefore derived from the key's layout (schema), which the
/// nodes verify, instead of from the .NET type as in <see cref="ByteOrders"/>. This also lets the CLI write keys without having their .NET
/// types.
/// </remarks>
internal sealed class KeyOrder
{
    private const int MaxNodes = 256;

    private readonly Field[] _fields;
    private readonly List<PostcardConverter?>? _converters;
    private int _nodes;

    /// <exception cref="NotSupportedException">The type cannot be ordered.</exception>
    public KeyOrder(Layout layout, int type, List<PostcardConverter?>? converters = null)
    {
        _converters = converters;
        _fields = FieldsOf(layout, type);
    }

    private delegate bool Transcoder(ref PostcardReader reader, ref PostcardWriter writer, List<int>? signedEnums);

    /// <summary>
    /// Whether the key contains an enum with negative values. Readers must then correct the stored order with
    /// <see cref="SignedEnumOrder"/>.
    /// </summary>
    public bool HasSignedEnums { get; private set; }

    /// <summary>Whether the key is a single string or byte array. A prefix can then match part of the string instead of whole fields.</summary>
    private bool IsText => _fields is [{ Name: "string" or "bytes" }];

    /// <exception cref="NotSupportedException">The type cannot be ordered.</exception>
    public static KeyOrder Of<T>()
    {
        if (Cached<T>.Order is { } order)
            return order;
        var builder = new LayoutBuilder();
        var layout = builder.Build([("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<T>())]);
        return Cached<T>.Order = new(layout, layout.Roles[0].Type, builder.Converters);
    }

    /// <summary>Creates the key order for the first type that a layout describes.</summary>
    public static KeyOrder Of(Layout layout) => new(layout, layout.Roles[0].Type);

    /// <exception cref="ArgumentException">The bytes are not a key of the type.</exception>
    public byte[] SortKeyOf(ReadOnlySpan<byte> key) => BoundOf(key).SortKey;

    /// <inheritdoc cref="SortKeyOf"/>
    public KeyBound BoundOf(ReadOnlySpan<byte> key)
    {
        var signedEnums = HasSignedEnums ? new List<int>() : null;
        scoped var reader = new PostcardReader(key);
        var writer = new PostcardWriter(stackalloc byte[128]);
        try
        {
            return Write(_fields, ref reader, ref writer, signedEnums) && reader.IsAtEnd
                ? new(writer.Written.ToArray(), signedEnums?.ToArray() ?? [])
                : throw new ArgumentException("The key must be a valid value of the table's key type.", nameof(key));
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Returns the range of sort keys that start with a prefix.</summary>
    public (KeyBound From, KeyBound To) RangeOf<TPrefix>(TPrefix prefix)
    {
        if (prefix is null)
            throw new ArgumentNullException(nameof(prefix));
        var order = Of<TPrefix>();
        if (order != this && !NamesOf(_fields).StartsWith(NamesOf(order._fields), StringComparison.Ordinal))
        {
            throw new ArgumentException(
                $"The prefix must have the types of the key's first members. The key is {NamesOf(_fields)}, and the prefix is {NamesOf(order._fields)}.",
                nameof(prefix));
        }

        var (from, signedEnums) = order.BoundOf(ValueForm<TPrefix>.Instance.Converter.Encode(in prefix));
        from = IsText ? from[..^2] : from;

        // Append 0xff to get the upper bound, because no encoded field starts with 0xff. This leaves the prefix's enum bytes unchanged.
        if (signedEnums.Length > 0)
            return (new(from, signedEnums), new([.. from, byte.MaxValue], signedEnums));

        // Increment the prefix to get the upper bound. For an empty prefix, use 0xff, which is greater than every sort key.
        var last = from.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        return (new(from, []), new(last < 0 ? [byte.MaxValue] : [.. from.AsSpan(0, last), (byte)(from[last] + 1)], []));
    }

    private static string NamesOf(Field[] fields) => string.Concat(fields.Select(static field => $"[{field.Name}]"));

    private static bool Write(Field[] fields, ref PostcardReader reader, ref PostcardWriter writer, List<int>? signedEnums)
    {
        foreach (var field in fields)
        {
            if (field.IsSignedEnum)
                signedEnums?.Add(writer.Written.Length);
            if (!field.Write(ref reader, ref writer, signedEnums))
                return false;
        }

        return true;
    }

    /// <summary>
    /// Writes one byte with the sign and length, and then only the significant bytes. Small numbers stay short, so more fields fit into the
    /// first eight bytes of the sort key, which the index compares first.
    /// </summary>
    private static bool WriteNumber(ref PostcardWriter writer, UInt128 bits, bool isNegative)
    {
        var length = 16 - ((int)UInt128.LeadingZeroCount(isNegative ? ~bits : bits) / 8);
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, bits);
        writer.WriteByte((byte)(isNegative ? 0x7f - length : 0x80 + length));
        writer.WriteRaw(bytes[^length..]);
        return true;
    }

    private static bool WriteNumber(ref PostcardWriter writer, Int128 number) => WriteNumber(ref writer, (UInt128)number, number < 0);

    /// <summary>
    /// Writes a byte string, terminated by two zero bytes. The bytes 0x00, 0xfe and 0xff are escaped in a way that preserves the order and
    /// ensures that the result never starts with 0xff.
    /// </summary>
    private static bool WriteBytes(ref PostcardWriter writer, scoped ReadOnlySpan<byte> bytes)
    {
        foreach (var value in bytes)
        {
            writer.WriteByte(Math.Min(value, (byte)0xfe));
            if (value is 0 or >= 0xfe)
                writer.WriteByte(Math.Max(value, (byte)1));
        }

        writer.WriteRaw([0, 0]);
        return true;
    }

    private static Field Text(string name) => new(name, static (ref r, ref w, _) => r.TryReadBytes(out var bytes) && WriteBytes(ref w, bytes));

    private static Field Number<T>(string name, Func<T, Int128> numberOf)
        where T : struct => new(name, (ref r, ref w, _) => ValueForm<T>.Instance.Converter.TryRead(ref r, out var value) && WriteNumber(ref w, numberOf(value)));

    private static Field Id<T>(string name, Func<T, byte[]> bytesOf)
        where T : struct => new(name, (ref r, ref w, _) => ValueForm<T>.Instance.Converter.TryRead(ref r, out var value) && WriteBytes(ref w, bytesOf(value)));

    private static Field Optional(Field[] inner) => new(
        $"nullable {NamesOf(inner)}", (ref r, ref w, enums) => r.TryReadOption(out var isSome) && WriteNumber(ref w, isSome ? 1 : 0) && (!isSome || Write(inner, ref r, ref w, enums)));

    private Field[] FieldsOf(Layout layout, int type)
    {
        if (++_nodes > MaxNodes)
            throw new NotSupportedException("The type is recursive, or has more than 256 members.");
        var node = layout.Nodes[type];
        if (node.Kind == NodeKind.Record)
            return [.. node.Members.SelectMany(member => FieldsOf(layout, member.Type))];
        var field = (node.Kind, node.Name) switch
        {
            (NodeKind.Signed, _) => Number<Int128>("integer", static number => number),
            (NodeKind.Unsigned or NodeKind.Enum or NodeKind.Flags, _) => new Field(
                node.IsEnum ? "enum" : "integer", static (ref r, ref w, _) => r.TryReadUInt128(out var number) && WriteNumber(ref w, number, isNegative: false)),
            (NodeKind.Option, _) => Optional(FieldsOf(layout, node.Members[0].Type)),
            (NodeKind.Sequence, _) when layout.Nodes[node.Members[0].Type] is { Kind: NodeKind.Scalar, Name: "byte" } => Text("bytes"),
            (NodeKind.Scalar, "string" or "char") => Text("string"),
            (NodeKind.Scalar, "bool") => Number<bool>(node.Name, static value => value ? 1 : 0),
            (NodeKind.Scalar, "byte") => Number<byte>("integer", static number => number),
            (NodeKind.Scalar, "sbyte") => Number<sbyte>("integer", static number => number),
            (NodeKind.Scalar, "timestamp") => Number<DateTimeOffset>(node.Name, static time => time.UtcTicks),
            (NodeKind.Scalar, nameof(TimeSpan)) => Number<TimeSpan>(node.Name, static time => time.Ticks),
            (NodeKind.Scalar, nameof(DateOnly)) => Number<DateOnly>(node.Name, static date => date.DayNumber),
            (NodeKind.Scalar, nameof(TimeOnly)) => Number<TimeOnly>(node.Name, static time => time.Ticks),
            (NodeKind.Scalar, nameof(Guid)) => Id<Guid>(node.Name, static id => id.ToByteArray(bigEndian: true)),
            (NodeKind.Scalar, "id") => Id<UniqueId>(node.Name, static id => id.AsSpan().ToArray()),
            _ => throw new NotSupportedException(
                $"{(node.Name is [_, ..] name ? name : "A collection")} has no order in a table. Use strings, integers, enums, Guids, dates, times "
                + "or byte arrays, or a tuple or record of those."),
        };

        // A layout does not record whether an enum is signed. Treat a value with the top bit set as negative, unless the .NET type is known
        // to be ulong-based.
        var isSigned = node.IsEnum && node.Members.Any(static member => member.Tag > long.MaxValue) && Type.GetTypeCode(_converters?[type]?.Type) != TypeCode.UInt64;
        HasSignedEnums |= isSigned;
        return [field with { IsSignedEnum = isSigned }];
    }

    private sealed record Field(string Name, Transcoder Write, bool IsSignedEnum = false);

    private static class Cached<T>
    {
        public static KeyOrder? Order { get; set; }
    }
}
