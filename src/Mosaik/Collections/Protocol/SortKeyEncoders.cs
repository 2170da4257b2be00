using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Builds order-preserving encodings for the priorities of a priority queue. The order is the same in every process: numbers by value,
/// strings by their UTF-8 bytes, sequences and records lexicographically, and null first.
/// </summary>
/// <remarks>
/// A string ends with two zero bytes, and a zero inside it is escaped as 0, 1. A sequence has a 1 before each element and a 0 at the end.
/// The encoding is therefore prefix-free, so concatenated fields compare correctly: the first field that differs determines the order.
/// </remarks>
internal sealed class SortKeyEncoders : TypeShapeVisitor
{
    private const byte NoneTag = 0, SomeTag = 1;
    private const byte Terminator = 0, ElementPrefix = 1, EscapedZeroSuffix = 1;

    private static readonly Dictionary<Type, object> SimpleEncoders = new object[]
    {
        new SortKeyEncoder<bool>(static (ref w, v) => w.WriteBool(v), FitsInUInt64: true),
        new SortKeyEncoder<byte>(static (ref w, v) => w.WriteByte(v), FitsInUInt64: true),
        new SortKeyEncoder<ushort>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<uint>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<ulong>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<nuint>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<sbyte>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<short>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<int>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<long>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<nint>(static (ref w, v) => Write(ref w, v), FitsInUInt64: true),
        new SortKeyEncoder<UInt128>(static (ref w, v) => BinaryPrimitives.WriteUInt128BigEndian(w.Take(16), v)),
        new SortKeyEncoder<Int128>(static (ref w, v) => BinaryPrimitives.WriteUInt128BigEndian(w.Take(16), (UInt128)(v ^ Int128.MinValue))),
        new SortKeyEncoder<Rune>(static (ref w, v) => Write(ref w, (uint)v.Value), FitsInUInt64: true),
        new SortKeyEncoder<char>(static (ref w, v) => Write(ref w, (uint)v), FitsInUInt64: true),
        new SortKeyEncoder<TimeSpan>(static (ref w, v) => Write(ref w, v.Ticks), FitsInUInt64: true),
        new SortKeyEncoder<DateTimeOffset>(static (ref w, v) => Write(ref w, v.UtcTicks), FitsInUInt64: true),
        new SortKeyEncoder<DateOnly>(static (ref w, v) => Write(ref w, (long)v.DayNumber), FitsInUInt64: true),
        new SortKeyEncoder<TimeOnly>(static (ref w, v) => Write(ref w, v.Ticks), FitsInUInt64: true),
        new SortKeyEncoder<Guid>(static (ref w, v) => v.TryWriteBytes(w.Take(16), bigEndian: true, out _)), // 16 bytes always suffice
        new SortKeyEncoder<string>(static (ref w, v) => Write(ref w, Encoding.UTF8.GetBytes(v))),
        new SortKeyEncoder<byte[]>(static (ref w, v) => Write(ref w, (ReadOnlySpan<byte>)v)),
        new SortKeyEncoder<UniqueId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<PeerId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<NetworkId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<GroupId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<StreamId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<StoreId>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
        new SortKeyEncoder<Tag>(static (ref w, v) => w.WriteRaw(v.AsSpan())),
    }.ToDictionary(static encoder => encoder.GetType().GetGenericArguments()[0]);

    private readonly HashSet<Type> _ancestorTypes = [];

    // Whether other data follows each Nullable<T> member. A null in such a member is encoded as no bytes, so that data would determine its
    // order. The encoding must stay as it is, because stored logs and members with other library versions must evict the same entries.
    private readonly List<StrongBox<bool>> _isNullableFollowed = [];
    private Action<SortKeyPart>? _onPart;
    private bool _reportsComparables, _hasComparables;

    /// <summary>Returns the encoding of a type.</summary>
    /// <exception cref="NotSupportedException">The type cannot be ordered consistently on all nodes.</exception>
    public static SortKeyEncoder<T> Create<T>() => SimpleEncoders.TryGetValue(typeof(T), out var simpleEncoder)
        ? (SortKeyEncoder<T>)simpleEncoder // the dictionary is keyed by T
        : new SortKeyEncoders().Create(PostcardSerializer.ShapeOf<T>());

    /// <summary>Returns the encoding of a type that also reports each part which it may misorder, or null if the type has no such parts.</summary>
    /// <param name="onPart">Receives the parts of a value while it is written.</param>
    /// <param name="reportsComparables">Whether the values of types with the application's own <c>IComparable</c> count as such parts.</param>
    /// <exception cref="NotSupportedException">The type cannot be ordered consistently on all nodes.</exception>
    public static SortKeyEncoder<T>? CreateReporting<T>(Action<SortKeyPart> onPart, bool reportsComparables)
    {
        if (SimpleEncoders.ContainsKey(typeof(T)))
            return null;
        var visitor = new SortKeyEncoders { _onPart = onPart, _reportsComparables = reportsComparables };
        var encoder = visitor.Create(PostcardSerializer.ShapeOf<T>());
        return visitor._hasComparables || visitor._isNullableFollowed.Exists(static isFollowed => isFollowed.Value) ? encoder : null;
    }

    public override object? VisitOptional<TOptional, TElement>(
        IOptionalTypeShape<TOptional, TElement> optionalShape, object? state = null)
    {
        var (elementEncoder, deconstruct) = (Create(optionalShape.ElementType), optionalShape.GetDeconstructor());
        return new SortKeyEncoder<TOptional>((ref w, v) =>
        {
            var isSome = deconstruct(v, out var value);
            w.WriteByte(isSome ? SomeTag : NoneTag);
            if (isSome)
                elementEncoder.Write(ref w, value!); // isSome is true
        });
    }

    public override object? VisitEnum<TEnum, TUnderlying>(IEnumTypeShape<TEnum, TUnderlying> enumShape, object? state = null)
    {
        var converter = PostcardSerializer.Default.GetConverter(enumShape);
        return new SortKeyEncoder<TEnum>(
            (ref w, v) =>
            {
                // Encode and decode the value to get its number, sign-extended to 64 bits whatever the underlying type.
                var reader = new PostcardReader(converter.Encode(in v));
                _ = reader.TryReadUInt64(out var number); // cannot fail on the converter's own output
                if (typeof(TUnderlying) == typeof(ulong))
                    Write(ref w, number);
                else
                    Write(ref w, (long)number);
            },
            FitsInUInt64: true);
    }

    public override object? VisitEnumerable<TEnumerable, TElement>(
        IEnumerableTypeShape<TEnumerable, TElement> enumerableShape, object? state = null)
    {
        var isUnsortedSet = enumerableShape.IsSetType && enumerableShape.SupportedComparer != CollectionComparerOptions.Comparer;
        if (isUnsortedSet)
            throw CreateUnsupportedException(typeof(TEnumerable), "the order of its elements is not defined");
        var (elementEncoder, enumerate) = (Create(enumerableShape.ElementType), enumerableShape.GetGetEnumerable());
        MarkNullablesAsFollowed(); // by the next element
        return new SortKeyEncoder<TEnumerable>((ref w, v) =>
        {
            foreach (var item in enumerate(v))
            {
                w.WriteByte(ElementPrefix);
                elementEncoder.Write(ref w, item);
            }

            w.WriteByte(Terminator);
        });
    }

    public override object? VisitObject<T>(IObjectTypeShape<T> objectShape, object? state = null)
    {
        // The output of a custom converter is unknown, so such a type is ordered by all its readable properties.
        var hasConverter = objectShape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;
        var members = hasConverter ? objectShape.Properties.Where(static p => p.HasGetter) : PostcardSerializer.MembersOf(objectShape);
        var fieldWriters = members.Select(p => (SortKeyWriter<T>)p.Accept(this)!).ToArray(); // VisitProperty never returns null
        if (fieldWriters.Length == 0)
            throw CreateUnsupportedException(typeof(T), "it has no serialized fields or properties to order by");
        return new SortKeyEncoder<T>((ref w, v) =>
        {
            foreach (var writeField in fieldWriters)
                writeField(ref w, v);
        });
    }

    public override object? VisitProperty<TDeclaringType, TPropertyType>(
        IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null)
    {
        MarkNullablesAsFollowed(); // by this property
        var (encoder, getter) = (Create(propertyShape.PropertyType), propertyShape.GetGetter());
        var (isFollowed, onPart) = (new StrongBox<bool>(), _onPart);
        if (Nullable.GetUnderlyingType(typeof(TPropertyType)) is not null)
            _isNullableFollowed.Add(isFollowed);
        return new SortKeyWriter<TDeclaringType>((ref w, owner) =>
        {
            var value = getter(ref owner);
            if (!typeof(TPropertyType).IsValueType)
                w.WriteByte(value is null ? NoneTag : SomeTag);
            if (value is not null)
                encoder.Write(ref w, value);
            else if (isFollowed.Value)
                onPart?.Invoke(new(propertyShape.Name, w.Written.Length, w.Written.Length, Value: null, CompareTo: null));
        });
    }

    public override object? VisitDictionary<TDictionary, TKey, TValue>(
        IDictionaryTypeShape<TDictionary, TKey, TValue> dictionaryShape, object? state = null) =>
        throw CreateUnsupportedException(typeof(TDictionary), "dictionaries cannot be ordered");

    public override object? VisitUnion<TUnion>(IUnionTypeShape<TUnion> unionShape, object? state = null) =>
        throw CreateUnsupportedException(typeof(TUnion), "unions cannot be ordered");

    private static NotSupportedException CreateUnsupportedException(Type type, string reason) =>
        new($"{type.GetDisplayName()} cannot be a priority: {reason}. Use an integer, a string, or a record of those. "
            + "To order by IComparable instead, set CollectionOptions.PriorityOrder to PriorityOrder.ByComparer.");

    private static void Write(ref PostcardWriter writer, ulong value) =>
        BinaryPrimitives.WriteUInt64BigEndian(writer.Take(sizeof(ulong)), value);

    // Flipping the sign bit makes negative numbers sort before positive ones.
    private static void Write(ref PostcardWriter writer, long value) => Write(ref writer, (ulong)(value ^ long.MinValue));

    private static void Write(ref PostcardWriter writer, ReadOnlySpan<byte> bytes)
    {
        foreach (var value in bytes)
        {
            writer.WriteByte(value);
            if (value == 0)
                writer.WriteByte(EscapedZeroSuffix);
        }

        writer.WriteByte(Terminator);
        writer.WriteByte(Terminator);
    }

    private SortKeyEncoder<T> Create<T>(ITypeShape<T> shape)
    {
        if (SimpleEncoders.TryGetValue(typeof(T), out var simpleEncoder))
            return (SortKeyEncoder<T>)simpleEncoder; // the dictionary is keyed by T
        if (typeof(T) == typeof(float) || typeof(T) == typeof(double))
            throw CreateUnsupportedException(typeof(T), "floating-point numbers are not ordered the same way on all nodes");
        if (!_ancestorTypes.Add(typeof(T)))
            throw CreateUnsupportedException(typeof(T), "the type is recursive");

        // The comparer of a type overrides those of its members.
        var isReported = _reportsComparables && KeyRules.HasOwnComparer<T>();
        _reportsComparables &= !isReported;
        var encoder = (SortKeyEncoder<T>)shape.Accept(this)!; // no Visit method returns null
        _ancestorTypes.Remove(typeof(T));
        if (!isReported || _onPart is not { } onPart)
            return encoder;
        _reportsComparables = _hasComparables = true;
        var name = typeof(T).GetDisplayName();
        return new((ref w, v) =>
        {
            var start = w.Written.Length;
            encoder.Write(ref w, v);
            onPart(new(name, start, w.Written.Length, v, other => other is T typed ? Comparer<T>.Default.Compare(v, typed) : 0));
        });
    }

    private void MarkNullablesAsFollowed() => _isNullableFollowed.ForEach(static isFollowed => isFollowed.Value = true);
}

/// <summary>A part of a priority that its encoding may misorder: a null that other data follows, or a value that has its own comparer.</summary>
/// <param name="Name">The name of the null member, or of the value's type.</param>
/// <param name="Start">The part's first position in the encoding.</param>
/// <param name="End">The position after the part.</param>
/// <param name="Value">The value, or null.</param>
/// <param name="CompareTo">Compares the value with another one. It is null for a null member.</param>
internal sealed record SortKeyPart(string Name, int Start, int End, object? Value, Func<object?, int>? CompareTo);

/// <summary>An order-preserving encoding: the bytes sort in the same order as the values.</summary>
/// <param name="Write">Writes a value.</param>
/// <param name="FitsInUInt64">Whether all values have the same encoded length, of at most eight bytes.</param>
internal sealed record SortKeyEncoder<T>(SortKeyWriter<T> Write, bool FitsInUInt64 = false);

/// <summary>Writes the order-preserving encoding of a value.</summary>
internal delegate void SortKeyWriter<T>(ref PostcardWriter writer, T value);
