using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Codecs.Protocol.Rust;

/// <summary>Converts an encoded value to the bytes that Rust's <c>Hash</c> trait feeds to a hasher.</summary>
/// <param name="value">The value's encoding.</param>
/// <param name="hashed">Receives the hash input.</param>
internal delegate void HashInputWriter(ref PostcardReader value, ref PostcardWriter hashed);

/// <summary>
/// Reproduces the bytes that Rust nodes hash for a key, which determine the key order in their snapshots. Rust hashes integers at full
/// width, strings with a terminator, lists with their length, records field by field, and enum variants by their discriminant.
/// </summary>
internal static class RustKeys
{
    private const byte EndOfText = 0xFF;

    private static readonly Dictionary<Type, HashInputWriter> Simple = new()
    {
        [typeof(bool)] = Raw(1),
        [typeof(byte)] = Raw(1),
        [typeof(sbyte)] = Raw(1),
        [typeof(ushort)] = Unsigned(sizeof(ushort)),
        [typeof(uint)] = Unsigned(sizeof(uint)),
        [typeof(ulong)] = Unsigned(sizeof(ulong)),
        [typeof(nuint)] = Unsigned(sizeof(ulong)),
        [typeof(short)] = Signed(sizeof(short)),
        [typeof(int)] = Signed(sizeof(int)),
        [typeof(long)] = Signed(sizeof(long)),
        [typeof(nint)] = Signed(sizeof(long)),
        [typeof(UInt128)] = static (ref v, ref h) =>
            BinaryPrimitives.WriteUInt128LittleEndian(h.Take(16), v.TryReadUInt128(out var number) ? number : 0),
        [typeof(Int128)] = static (ref v, ref h) =>
            BinaryPrimitives.WriteInt128LittleEndian(h.Take(16), v.TryReadInt128(out var number) ? number : 0),
        [typeof(Rune)] = static (ref v, ref h) => Write(ref h, v.TryReadRune(out var rune) ? (uint)rune.Value : 0, sizeof(uint)),
        [typeof(char)] = static (ref v, ref h) => Write(ref h, v.TryReadRune(out var rune) ? (uint)rune.Value : 0, sizeof(uint)),
        [typeof(string)] = static (ref v, ref h) =>
        {
            h.WriteRaw(v.TryReadUtf8(out var text) ? text : default);
            h.WriteByte(EndOfText);
        },
        [typeof(byte[])] = static (ref v, ref h) => Write(ref h, v.TryReadBytes(out var bytes) ? bytes : default),
        [typeof(TimeSpan)] = static (ref v, ref h) =>
        {
            Write(ref h, v.TryReadUInt64(out var seconds) ? seconds : 0, sizeof(ulong));
            Write(ref h, v.TryReadUInt32(out var nanoseconds) ? nanoseconds : 0, sizeof(uint));
        },
        [typeof(UniqueId)] = Id,
        [typeof(PeerId)] = Id,
        [typeof(NetworkId)] = Id,
        [typeof(GroupId)] = Id,
        [typeof(StreamId)] = Id,
        [typeof(StoreId)] = Id,
        [typeof(Tag)] = Id,
    };

    /// <summary>Returns the hash input writer for a type, or null if Rust's hash input for it is unknown.</summary>
    /// <typeparam name="T">The type.</typeparam>
    public static HashInputWriter? Of<T>() => Simple.GetValueOrDefault(typeof(T))
        ?? (!RuntimeFeature.IsDynamicCodeSupported && PostcardSerializer.NeedsNoShape<T>() ? null : Of(PostcardSerializer.ShapeOf<T>(), []));

    private static HashInputWriter? Of(ITypeShape shape, HashSet<ITypeShape> visiting)
    {
        if (Simple.TryGetValue(shape.Type, out var simple))
            return simple;
        var hasConverter = shape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;
        if (hasConverter || !visiting.Add(shape))
            return null; // a custom encoding or a recursive type
        var hashed = shape switch
        {
            IEnumTypeShape => Variant,
            IOptionalTypeShape o => Option(Of(o.ElementType, visiting)),
            IEnumerableTypeShape e when !e.Type.IsDefined(typeof(InlineArrayAttribute), inherit: false) => Sequence(Of(e.ElementType, visiting)),
            IDictionaryTypeShape d => Sequence(Concat([Of(d.KeyType, visiting), Of(d.ValueType, visiting)])),
            IObjectTypeShape o => Fields(o, visiting),
            IUnionTypeShape u => Union(u, visiting),
            _ => null,
        };
        visiting.Remove(shape);
        return hashed;
    }

    private static HashInputWriter? Fields(IObjectTypeShape shape, HashSet<ITypeShape> visiting)
    {
        if (shape.Type.IsGenericType && shape.Type.GetGenericTypeDefinition() == typeof(Optional<>))
            return Option(Of(shape.Properties.First(static p => p.Name == nameof(Optional<int>.Value)).PropertyType, visiting));

        // Types such as dates have special encodings, and their Rust counterparts have their own hash implementations.
        if (!shape.IsTupleType && $"{shape.Type.Namespace}.".StartsWith("System.", StringComparison.Ordinal))
            return null;

        // A nullable reference property is serialized as an option, but the Rust field may not be an Option, so its hash input is unknown.
        var members = PostcardSerializer.MembersOf(shape);
        return members.All(p => p.PropertyType.Type.IsValueType || p.IsGetterNonNullable || shape.IsTupleType)
            ? Concat([.. members.Select(p => Of(p.PropertyType, visiting))])
            : null;
    }

    private static HashInputWriter? Union(IUnionTypeShape shape, HashSet<ITypeShape> visiting)
    {
        var cases = shape.UnionCases.ToDictionary(static c => (uint)c.Tag, c => Of(c.UnionCaseType, visiting));
        return cases.ContainsValue(null) ? null : (ref v, ref h) =>
        {
            if (!v.TryReadUInt32(out var variant) || !cases.TryGetValue(variant, out var fields))
                return;
            Write(ref h, variant, sizeof(long));
            fields!(ref v, ref h); // checked for null above
        };
    }

    private static HashInputWriter? Concat(HashInputWriter?[] parts) => parts.Contains(null) ? null : (ref v, ref h) =>
    {
        foreach (var part in parts)
            part!(ref v, ref h); // checked for null above
    };

    private static HashInputWriter? Sequence(HashInputWriter? element) => element is null ? null : (ref v, ref h) =>
    {
        if (!v.TryReadCount(0, out var count))
            return;
        Write(ref h, (ulong)count, sizeof(ulong));
        for (; count > 0 && v.Error == PostcardError.None; count--)
            element(ref v, ref h);
    };

    private static HashInputWriter? Option(HashInputWriter? some) => some is null ? null : (ref v, ref h) =>
    {
        if (!v.TryReadOption(out var isSome))
            return;
        Write(ref h, isSome ? 1UL : 0, sizeof(long));
        if (isSome)
            some(ref v, ref h);
    };

    private static void Variant(ref PostcardReader value, ref PostcardWriter hashed) =>
        Write(ref hashed, value.TryReadUInt32(out var variant) ? variant : 0, sizeof(long));

    private static void Id(ref PostcardReader value, ref PostcardWriter hashed) =>
        Write(ref hashed, value.TryReadRaw(PeerId.Length, out var id) ? id : default);

    private static HashInputWriter Raw(int length) => (ref v, ref h) => h.WriteRaw(v.TryReadRaw(length, out var bytes) ? bytes : default);

    private static HashInputWriter Unsigned(int width) => (ref v, ref h) => Write(ref h, v.TryReadUInt64(out var number) ? number : 0, width);

    private static HashInputWriter Signed(int width) => (ref v, ref h) => Write(ref h, v.TryReadInt64(out var number) ? (ulong)number : 0, width);

    private static void Write(ref PostcardWriter hashed, ReadOnlySpan<byte> bytes)
    {
        Write(ref hashed, (ulong)bytes.Length, sizeof(ulong));
        hashed.WriteRaw(bytes);
    }

    private static void Write(ref PostcardWriter hashed, ulong number, int width)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
        hashed.WriteRaw(bytes[..width]);
    }
}
