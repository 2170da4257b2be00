using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Codecs.Protocol.Rust;

/// <summary>Converts a value from postcard (the binary wire format) to the bytes that Rust's <c>Hash</c> trait feeds to a hasher.</summary>
internal delegate void HashInputWriter(ref PostcardReader value, ref PostcardWriter hashInput);

/// <summary>
/// Reproduces the bytes that Rust nodes hash for a key, which determine the key order in their snapshots. Rust hashes integers at full
/// width, strings with a terminator, lists with their length, records field by field, and enum variants by their discriminant.
/// </summary>
internal static class RustHashInputs
{
    private const byte StringTerminator = 0xFF;

    private static readonly Dictionary<Type, HashInputWriter> SimpleWriters = new()
    {
        [typeof(bool)] = CreateRawWriter(1),
        [typeof(byte)] = CreateRawWriter(1),
        [typeof(sbyte)] = CreateRawWriter(1),
        [typeof(ushort)] = CreateUnsignedWriter(sizeof(ushort)),
        [typeof(uint)] = CreateUnsignedWriter(sizeof(uint)),
        [typeof(ulong)] = CreateUnsignedWriter(sizeof(ulong)),
        [typeof(nuint)] = CreateUnsignedWriter(sizeof(ulong)),
        [typeof(short)] = CreateSignedWriter(sizeof(short)),
        [typeof(int)] = CreateSignedWriter(sizeof(int)),
        [typeof(long)] = CreateSignedWriter(sizeof(long)),
        [typeof(nint)] = CreateSignedWriter(sizeof(long)),
        [typeof(UInt128)] = static (ref input, ref output) =>
            BinaryPrimitives.WriteUInt128LittleEndian(output.Take(16), input.TryReadUInt128(out var number) ? number : 0),
        [typeof(Int128)] = static (ref input, ref output) =>
            BinaryPrimitives.WriteInt128LittleEndian(output.Take(16), input.TryReadInt128(out var number) ? number : 0),
        [typeof(Rune)] = static (ref input, ref output) => Write(ref output, input.TryReadRune(out var rune) ? (uint)rune.Value : 0, sizeof(uint)),
        [typeof(char)] = static (ref input, ref output) => Write(ref output, input.TryReadRune(out var rune) ? (uint)rune.Value : 0, sizeof(uint)),
        [typeof(string)] = static (ref input, ref output) =>
        {
            output.WriteRaw(input.TryReadUtf8(out var text) ? text : default);
            output.WriteByte(StringTerminator);
        },
        [typeof(byte[])] = static (ref input, ref output) => WriteWithLength(ref output, input.TryReadBytes(out var bytes) ? bytes : default),
        [typeof(TimeSpan)] = static (ref input, ref output) =>
        {
            Write(ref output, input.TryReadUInt64(out var seconds) ? seconds : 0, sizeof(ulong));
            Write(ref output, input.TryReadUInt32(out var nanoseconds) ? nanoseconds : 0, sizeof(uint));
        },
        [typeof(UniqueId)] = WriteId,
        [typeof(PeerId)] = WriteId,
        [typeof(NetworkId)] = WriteId,
        [typeof(GroupId)] = WriteId,
        [typeof(StreamId)] = WriteId,
        [typeof(StoreId)] = WriteId,
        [typeof(Tag)] = WriteId,
    };

    /// <summary>Returns the hash input writer for a type, or null if Rust's hash input for it is unknown.</summary>
    public static HashInputWriter? Create<T>()
    {
        if (SimpleWriters.TryGetValue(typeof(T), out var simpleWriter))
            return simpleWriter;

        // Other types are inspected through their shape (PolyType's type metadata), which may be missing under Native AOT.
        var mayLackShape = !RuntimeFeature.IsDynamicCodeSupported && PostcardSerializer.CanEncodeWithoutShape<T>();
        return mayLackShape ? null : Create(PostcardSerializer.ShapeOf<T>(), ancestors: []);
    }

    private static HashInputWriter? Create(ITypeShape shape, HashSet<ITypeShape> ancestors)
    {
        if (SimpleWriters.TryGetValue(shape.Type, out var simpleWriter))
            return simpleWriter;
        var hasConverter = shape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;
        if (hasConverter || !ancestors.Add(shape))
            return null; // a custom encoding or a recursive type
        var writer = shape switch
        {
            IEnumTypeShape => WriteDiscriminant,
            IOptionalTypeShape o => CreateOptionWriter(Create(o.ElementType, ancestors)),
            IEnumerableTypeShape e when !e.Type.IsDefined(typeof(InlineArrayAttribute), inherit: false) =>
                CreateSequenceWriter(Create(e.ElementType, ancestors)),
            IDictionaryTypeShape d => CreateSequenceWriter(Concat([Create(d.KeyType, ancestors), Create(d.ValueType, ancestors)])),
            IObjectTypeShape o => CreateFieldsWriter(o, ancestors),
            IUnionTypeShape u => CreateUnionWriter(u, ancestors),
            _ => null,
        };
        ancestors.Remove(shape);
        return writer;
    }

    private static HashInputWriter? CreateFieldsWriter(IObjectTypeShape shape, HashSet<ITypeShape> ancestors)
    {
        if (shape.Type.IsGenericType && shape.Type.GetGenericTypeDefinition() == typeof(Optional<>))
            return CreateOptionWriter(Create(shape.Properties.First(static p => p.Name == nameof(Optional<int>.Value)).PropertyType, ancestors));

        // Types such as dates have special encodings, and their Rust counterparts have their own hash implementations.
        if (!shape.IsTupleType && $"{shape.Type.Namespace}.".StartsWith("System.", StringComparison.Ordinal))
            return null;

        // A nullable reference property is serialized as an option, but the Rust field may not be an Option, so its hash input is unknown.
        var members = PostcardSerializer.MembersOf(shape);
        return members.All(p => p.PropertyType.Type.IsValueType || p.IsGetterNonNullable || shape.IsTupleType)
            ? Concat([.. members.Select(p => Create(p.PropertyType, ancestors))])
            : null;
    }

    private static HashInputWriter? CreateUnionWriter(IUnionTypeShape shape, HashSet<ITypeShape> ancestors)
    {
        var cases = shape.UnionCases.ToDictionary(static c => (uint)c.Tag, c => Create(c.UnionCaseType, ancestors));
        return cases.ContainsValue(null) ? null : (ref input, ref output) =>
        {
            if (!input.TryReadUInt32(out var variant) || !cases.TryGetValue(variant, out var writeFields))
                return;
            Write(ref output, variant, sizeof(long));
            writeFields!(ref input, ref output); // checked for null above
        };
    }

    private static HashInputWriter? Concat(HashInputWriter?[] parts) => parts.Contains(null) ? null : (ref input, ref output) =>
    {
        foreach (var part in parts)
            part!(ref input, ref output); // checked for null above
    };

    private static HashInputWriter? CreateSequenceWriter(HashInputWriter? writeElement) => writeElement is null ? null : (ref input, ref output) =>
    {
        if (!input.TryReadCount(minimumElementSize: 0, out var count))
            return;
        Write(ref output, (ulong)count, sizeof(ulong));
        for (; count > 0 && input.Error == PostcardError.None; count--)
            writeElement(ref input, ref output);
    };

    private static HashInputWriter? CreateOptionWriter(HashInputWriter? writeValue) => writeValue is null ? null : (ref input, ref output) =>
    {
        if (!input.TryReadOption(out var isSome))
            return;
        Write(ref output, isSome ? 1UL : 0, sizeof(long));
        if (isSome)
            writeValue(ref input, ref output);
    };

    private static void WriteDiscriminant(ref PostcardReader value, ref PostcardWriter hashInput) =>
        Write(ref hashInput, value.TryReadUInt32(out var variant) ? variant : 0, sizeof(long));

    private static void WriteId(ref PostcardReader value, ref PostcardWriter hashInput) =>
        WriteWithLength(ref hashInput, value.TryReadRaw(PeerId.Length, out var id) ? id : default);

    private static HashInputWriter CreateRawWriter(int length) =>
        (ref input, ref output) => output.WriteRaw(input.TryReadRaw(length, out var bytes) ? bytes : default);

    private static HashInputWriter CreateUnsignedWriter(int width) =>
        (ref input, ref output) => Write(ref output, input.TryReadUInt64(out var number) ? number : 0, width);

    private static HashInputWriter CreateSignedWriter(int width) =>
        (ref input, ref output) => Write(ref output, input.TryReadInt64(out var number) ? (ulong)number : 0, width);

    private static void WriteWithLength(ref PostcardWriter hashInput, ReadOnlySpan<byte> bytes)
    {
        Write(ref hashInput, (ulong)bytes.Length, sizeof(ulong));
        hashInput.WriteRaw(bytes);
    }

    private static void Write(ref PostcardWriter hashInput, ulong number, int width)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, number);
        hashInput.WriteRaw(bytes[..width]);
    }
}
