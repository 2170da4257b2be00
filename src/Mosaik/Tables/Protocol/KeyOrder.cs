using System.Buffers.Binary;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>Converts postcard keys to sort keys, whose bytes have the order of the keys (docs/protocol/tables.md#sort-keys).</summary>
/// <remarks>
/// Sort keys are persisted, so they are derived from the key's layout, which the members verify, and not from its .NET type as in
/// <see cref="ByteOrders"/>. This also lets the CLI write keys whose types it does not have.
/// </remarks>
internal sealed class KeyOrder
{
    private const int MaxNodes = 256;

    private readonly Field[] _fields;
    private readonly List<PostcardConverter?>? _converters;
    private int _nodes;

    /// <exception cref="NotSupportedException">The type has no order.</exception>
    public KeyOrder(Layout layout, int type, List<PostcardConverter?>? converters = null)
    {
        _converters = converters;
        _fields = FieldsOf(layout, type);
    }

    private delegate bool Transcoder(ref PostcardReader reader, ref PostcardWriter writer, List<int>? signedEnums);

    /// <summary>Whether the stored order needs <see cref="SignedEnumOrder"/>.</summary>
    public bool HasSignedEnums { get; private set; }

    /// <summary>Whether a key is a single string or byte array, so that a prefix may end within it.</summary>
    private bool IsText => _fields is [{ Name: "string" or "bytes" }];

    /// <exception cref="NotSupportedException">The type has no order.</exception>
    public static KeyOrder Of<T>()
    {
        if (Cached<T>.Order is { } order)
            return order;
        var builder = new LayoutBuilder();
        var layout = builder.Build([("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<T>())]);
        return Cached<T>.Order = new(layout, layout.Roles[0].Type, builder.Converters);
    }

    /// <summary>The order of the first role of a layout.</summary>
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

    /// <summary>The range of the sort keys that start with a prefix.</summary>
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

        // No encoded field starts with 0xff, and this upper bound has its enums at the same offsets as the prefix.
        if (signedEnums.Length > 0)
            return (new(from, signedEnums), new([.. from, byte.MaxValue], signedEnums));

        // No sort key starts with 0xff, so that byte is the end of the table.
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

    /// <summary>The sign and the length come first, so that a small number is short and leaves room in the rank for the next member.</summary>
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

    /// <summary>Two zeros terminate the bytes. The escapes keep the order, and keep 0xff out of the first position.</summary>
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

        // A layout does not say whether an enum is signed. Without the type, a member with the highest bit is taken to be negative.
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
