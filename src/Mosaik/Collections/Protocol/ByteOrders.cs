using System.Buffers.Binary;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Builds order-preserving encodings for priority types. The order is the same in every process: numbers by value, strings by their UTF-8
/// bytes, sequences and records lexicographically, and null first.
/// </summary>
/// <remarks>
/// A string ends with two zero bytes, and a zero inside it is escaped as 0, 1. A sequence has a 1 before each element and a 0 at the end.
/// The encoding is therefore prefix-free, so concatenated fields compare correctly: the first field that differs determines the order.
/// </remarks>
internal sealed class ByteOrders : TypeShapeVisitor, ITypeShapeFunc
{
    private const byte None = 0;
    private const byte Some = 1;

    private static readonly Dictionary<Type, object> Simple = new object[]
    {
        new ByteOrder<bool>(static (ref w, v) => w.WriteBool(v), IsShort: true),
        new ByteOrder<byte>(static (ref w, v) => w.WriteByte(v), IsShort: true),
        new ByteOrder<ushort>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<uint>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<ulong>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<nuint>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<sbyte>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<short>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<int>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<long>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<nint>(static (ref w, v) => Write(ref w, v), IsShort: true),
        new ByteOrder<UInt128>(static (ref w, v) => BinaryPrimitives.WriteUInt128BigEndian(w.Take(16), v)),
        new ByteOrder<Int128>(static (ref w, v) => BinaryPrimitives.WriteUInt128BigEndian(w.Take(16), (UInt128)(v ^ Int128.MinValue))),
        new ByteOrder<Rune>(static (ref w, v) => Write(ref w, (uint)v.Value), IsShort: true),
        new ByteOrder<char>(static (ref w, v) => Write(ref w, (uint)v), IsShort: true),
        new ByteOrder<TimeSpan>(static (ref w, v) => Write(ref w, v.Ticks), IsShort: true),
        new ByteOrder<DateTimeOffset>(static (ref w, v) => Write(ref w, v.UtcTicks), IsShort: true),
        new ByteOrder<DateOnly>(static (ref w, v) => Write(ref w, (long)v.DayNumber), IsShort: true),
        new ByteOrder<TimeOnly>(static (ref w, v) => Write(ref w, v.Ticks), IsShort: true),
        new ByteOrder<Guid>(static (ref w, v) => v.TryWriteBytes(w.Take(16), bigEndian: true, out _)), // 16 bytes always suffice
        new ByteOrder<string>(static (ref w, v) => Write(ref w, Encoding.UTF8.GetBytes(v))),
        new ByteOrder<byte[]>(static (ref w, v) => Write(ref w, (ReadOnlySpan<byte>)v)),
        new ByteOrder<UniqueId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<PeerId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<NetworkId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<GroupId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<StreamId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<StoreId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new ByteOrder<Tag>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
    }.ToDictionary(static order => order.GetType().GetGenericArguments()[0]);

    private readonly HashSet<Type> _visiting = [];

    /// <summary>Returns the encoding of a type.</summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <exception cref="NotSupportedException">The type cannot be ordered consistently on all nodes.</exception>
    public static ByteOrder<T> Of<T>() => Simple.TryGetValue(typeof(T), out var simple)
        ? (ByteOrder<T>)simple // the dictionary is keyed by T
        : new ByteOrders().Of(PostcardSerializer.ShapeOf<T>());

    object? ITypeShapeFunc.Invoke<T>(ITypeShape<T> typeShape, object? state) => Of(typeShape);

    /// <inheritdoc/>
    public override object? VisitOptional<TOptional, TElement>(
        IOptionalTypeShape<TOptional, TElement> optionalShape, object? state = null)
    {
        var (element, deconstruct) = (Of(optionalShape.ElementType), optionalShape.GetDeconstructor());
        return new ByteOrder<TOptional>((ref w, v) =>
        {
            var isSome = deconstruct(v, out var value);
            w.WriteByte(isSome ? Some : None);
            if (isSome)
                element.Write(ref w, value!); // isSome is true
        });
    }

    /// <inheritdoc/>
    public override object? VisitEnum<TEnum, TUnderlying>(IEnumTypeShape<TEnum, TUnderlying> enumShape, object? state = null)
    {
        var converter = PostcardSerializer.Default.GetConverter(enumShape);
        return new ByteOrder<TEnum>(
            (ref w, v) =>
            {
                var reader = new PostcardReader(converter.Encode(in v));
                _ = reader.TryReadUInt64(out var number); // cannot fail on the converter's own output
                if (typeof(TUnderlying) == typeof(ulong))
                    Write(ref w, number);
                else
                    Write(ref w, (long)number);
            },
            IsShort: true);
    }

    /// <inheritdoc/>
    public override object? VisitEnumerable<TEnumerable, TElement>(
        IEnumerableTypeShape<TEnumerable, TElement> enumerableShape, object? state = null)
    {
        if (enumerableShape.IsSetType && enumerableShape.SupportedComparer != CollectionComparerOptions.Comparer)
            throw Unsupported(typeof(TEnumerable), "the order of its elements is not defined");
        var (element, enumerate) = (Of(enumerableShape.ElementType), enumerableShape.GetGetEnumerable());
        return new ByteOrder<TEnumerable>((ref w, v) =>
        {
            foreach (var item in enumerate(v))
            {
                w.WriteByte(Some);
                element.Write(ref w, item);
            }

            w.WriteByte(None);
        });
    }

    /// <inheritdoc/>
    public override object? VisitObject<T>(IObjectTypeShape<T> objectShape, object? state = null)
    {
        // The output of a custom converter is unknown, so such a type is ordered by all its readable properties.
        var hasConverter = objectShape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;
        var members = hasConverter ? objectShape.Properties.Where(static p => p.HasGetter) : PostcardSerializer.MembersOf(objectShape);
        var fields = members.Select(p => (OrderWriter<T>)p.Accept(this)!).ToArray(); // VisitProperty never returns null
        if (fields.Length == 0)
            throw Unsupported(typeof(T), "it has no serialized fields or properties to order by");
        return new ByteOrder<T>((ref w, v) =>
        {
            foreach (var field in fields)
                field(ref w, v);
        });
    }

    /// <inheritdoc/>
    public override object? VisitProperty<TDeclaringType, TPropertyType>(
        IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null)
    {
        var (order, get) = (Of(propertyShape.PropertyType), propertyShape.GetGetter());
        return new OrderWriter<TDeclaringType>((ref w, owner) =>
        {
            var value = get(ref owner);
            if (!typeof(TPropertyType).IsValueType)
                w.WriteByte(value is null ? None : Some);
            if (value is not null)
                order.Write(ref w, value);
        });
    }

    /// <inheritdoc/>
    public override object? VisitDictionary<TDictionary, TKey, TValue>(
        IDictionaryTypeShape<TDictionary, TKey, TValue> dictionaryShape, object? state = null) =>
        throw Unsupported(typeof(TDictionary), "dictionaries cannot be ordered");

    /// <inheritdoc/>
    public override object? VisitUnion<TUnion>(IUnionTypeShape<TUnion> unionShape, object? state = null) =>
        throw Unsupported(typeof(TUnion), "unions cannot be ordered");

    private static NotSupportedException Unsupported(Type type, string reason) =>
        new($"{type.DisplayName()} cannot be a priority: {reason}. Use an integer, a string, or a record of those.");

    private static void Write(ref PostcardWriter writer, ulong value) =>
        BinaryPrimitives.WriteUInt64BigEndian(writer.Take(sizeof(ulong)), value);

    private static void Write(ref PostcardWriter writer, long value) => Write(ref writer, (ulong)(value ^ long.MinValue));

    private static void Write(ref PostcardWriter writer, ReadOnlySpan<byte> bytes)
    {
        foreach (var value in bytes)
        {
            writer.WriteByte(value);
            if (value == 0)
                writer.WriteByte(Some);
        }

        writer.WriteByte(None);
        writer.WriteByte(None);
    }

    private ByteOrder<T> Of<T>(ITypeShape<T> shape)
    {
        if (Simple.TryGetValue(typeof(T), out var simple))
            return (ByteOrder<T>)simple; // the dictionary is keyed by T
        if (typeof(T) == typeof(float) || typeof(T) == typeof(double))
            throw Unsupported(typeof(T), "floating-point numbers are not ordered the same way on all nodes");
        if (!_visiting.Add(typeof(T)))
            throw Unsupported(typeof(T), "the type is recursive");
        var order = (ByteOrder<T>)shape.Accept(this)!; // no Visit method returns null
        _visiting.Remove(typeof(T));
        return order;
    }
}
