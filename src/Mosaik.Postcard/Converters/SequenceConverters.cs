using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes an array as a count followed by the elements, each encoded by the converter <paramref name="element"/>.</summary>
internal sealed class ArrayConverter<T>(PostcardConverter<T> element) : ContainerConverter<T[]>(NodeKind.Sequence, [element])
{
    public override void Write(ref PostcardWriter writer, in T[] value)
    {
        if (value is null)
            NullValue.Throw<T[]>();
        writer.Enter();
        writer.WriteCount(value.Length);
        element.WriteMany(ref writer, value);
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T[] value)
    {
        value = null;
        if (!reader.TryEnter() || !ElementReader.TryReadArray(ref reader, element, out value))
            return false;
        reader.Leave();
        return true;
    }
}

/// <summary>
/// Encodes a sequence by converting it to and from an array. <paramref name="toArray"/> returns null for a null or default sequence.
/// </summary>
internal sealed class ArrayBackedConverter<TSequence, T>(PostcardConverter<T> element, Func<TSequence, T[]?> toArray, Func<T[], TSequence> fromArray)
    : ContainerConverter<TSequence>(NodeKind.Sequence, [element])
{
    private readonly ArrayConverter<T> _array = new(element);

    public override void Write(ref PostcardWriter writer, in TSequence value)
    {
        var array = toArray(value);
        if (array is null)
            NullValue.Throw<TSequence>();
        _array.Write(ref writer, array);
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TSequence value)
    {
        value = default;
        if (!_array.TryRead(ref reader, out var array))
            return false;
        value = fromArray(array);
        return true;
    }
}

/// <summary>Encodes a List as a count followed by the elements.</summary>
internal sealed class ListConverter<T>(PostcardConverter<T> element) : ContainerConverter<List<T>>(NodeKind.Sequence, [element])
{
    public override void Write(ref PostcardWriter writer, in List<T> value)
    {
        if (value is null)
            NullValue.Throw<List<T>>();
        writer.Enter();
        writer.WriteCount(value.Count);
        element.WriteMany(ref writer, CollectionsMarshal.AsSpan(value));
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out List<T> value)
    {
        value = null;
        if (!reader.TryEnter() || !ElementReader.TryReadCount(ref reader, element, out var count))
            return false;
        // The count is untrusted, so start with a limited capacity and double it as elements are read.
        var list = new List<T>(PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>()));
        while (list.Count < count)
        {
            var start = list.Count;
            var end = list.Capacity > start ? Math.Min(list.Capacity, count) : (int)Math.Min(2L * start, count);
            CollectionsMarshal.SetCount(list, end);
            if (!element.TryReadMany(ref reader, CollectionsMarshal.AsSpan(list)[start..]))
                return false;
        }

        reader.Leave();
        value = list;
        return true;
    }
}

/// <summary>Encodes an inline array as its elements, without a count.</summary>
internal sealed class InlineArrayConverter<TArray, T>(PostcardConverter<T> element) : PostcardConverter<TArray>
{
    private static readonly int Length = Unsafe.SizeOf<TArray>() / Unsafe.SizeOf<T>();

    public override int MinimumSize => (int)Math.Min((long)Length * element.MinimumSize, int.MaxValue);

    public override void Write(ref PostcardWriter writer, in TArray value)
    {
        writer.Enter();
        element.WriteMany(ref writer, AsSpan(ref Unsafe.AsRef(in value)));
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TArray value)
    {
        value = default!; // not null: an inline array is a struct
        if (!reader.TryEnter() || !element.TryReadMany(ref reader, AsSpan(ref value)))
            return false;
        reader.Leave();
        return true;
    }

    private static Span<T> AsSpan(scoped ref TArray array) =>
        MemoryMarshal.CreateSpan(ref Unsafe.As<TArray, T>(ref Unsafe.AsRef(in array)), Length);

    internal override LayoutNode Describe(LayoutBuilder builder) => builder.CreateContainer(NodeKind.Array, element) with { Size = Length };
}

/// <summary>
/// Encodes a sorted or insertion-ordered collection that has no specialized converter, as a count followed by the elements in enumeration
/// order. On reading, the collection is constructed from a span or filled element by element, whichever the type supports.
/// </summary>
internal sealed class EnumerableConverter<TEnumerable, T> : ContainerConverter<TEnumerable>
{
    private readonly PostcardConverter<T> _elementConverter;
    private readonly Func<TEnumerable, IEnumerable<T>> _enumerate;
    private readonly MutableCollectionConstructor<T, TEnumerable>? _create;
    private readonly EnumerableAppender<TEnumerable, T>? _append;
    private readonly ParameterizedCollectionConstructor<T, T, TEnumerable>? _createFromSpan;
    private readonly bool _isSortedSet;

    public EnumerableConverter(
        IEnumerableTypeShape<TEnumerable, T> shape, PostcardConverter<T> element, bool isSortedSet)
        : base(isSortedSet ? NodeKind.Set : NodeKind.Sequence, [element])
    {
        _elementConverter = element;
        _isSortedSet = isSortedSet;
        _enumerate = shape.GetGetEnumerable();
        if (shape.ConstructionStrategy == CollectionConstructionStrategy.Mutable)
        {
            _create = shape.GetDefaultConstructor();
            _append = shape.GetAppender();
        }
        else
        {
            _createFromSpan = shape.GetParameterizedConstructor();
        }
    }

    public override void Write(ref PostcardWriter writer, in TEnumerable value)
    {
        if (value is null)
            NullValue.Throw<TEnumerable>();
        var elements = _enumerate(value);
        if (_isSortedSet && WireOrder<T>.RequiresSorting)
            elements = elements.Order(WireOrder<T>.Comparer).ToArray();

        // A lazy sequence is counted while it is written, so that the writer's size limit stops its enumeration.
        var hasCount = elements.TryGetNonEnumeratedCount(out var count);
        var start = writer.Position;
        writer.Enter();
        if (hasCount)
            writer.WriteCount(count);
        var writtenCount = 0;
        foreach (var element in elements)
        {
            _elementConverter.Write(ref writer, in element);
            writtenCount++;
        }

        if (!hasCount)
            writer.InsertCount(start, writtenCount);
        else if (writtenCount != count)
            PostcardWriter.ThrowEncodeError("The collection was modified during serialization.");
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TEnumerable value)
    {
        value = default;
        if (!reader.TryEnter())
            return false;
        return _append is not null ? TryReadByAppending(ref reader, out value) : TryReadViaArray(ref reader, out value);
    }

    private bool TryReadViaArray(ref PostcardReader reader, [MaybeNullWhen(false)] out TEnumerable value)
    {
        value = default;
        var start = reader.Position;
        if (!ElementReader.TryReadArray(ref reader, _elementConverter, out var array))
            return false;
        for (var i = 1; i < array.Length; i++)
        {
            if (!TryCheckOrder(ref reader, array[i - 1], array[i], start))
                return false;
        }

        reader.Leave();
        value = _createFromSpan!(array); // not null when _append is null
        return true;
    }

    private bool TryReadByAppending(ref PostcardReader reader, [MaybeNullWhen(false)] out TEnumerable value)
    {
        value = default;
        if (!ElementReader.TryReadCount(ref reader, _elementConverter, out var count))
            return false;
        var result = _create!(new() { Capacity = PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>()) });
        T? previous = default;
        for (var i = 0; i < count; i++)
        {
            var start = reader.Position;
            if (!_elementConverter.TryRead(ref reader, out var element)
                || (i > 0 && !TryCheckOrder(ref reader, previous!, element, start))) // set by the previous iteration
                return false;
            _append!(ref result, element); // checked by the caller
            previous = element;
        }

        reader.Leave();
        value = result;
        return true;
    }

    // A canonical (strict) reader requires the elements of a sorted set to be strictly ascending.
    private bool TryCheckOrder(ref PostcardReader reader, T previous, T current, int offset)
    {
        if (!_isSortedSet || !reader.IsCanonical)
            return true;
        return WireOrder<T>.Comparer.Compare(previous, current) < 0 || reader.Fail(PostcardError.NotCanonical, offset);
    }
}

/// <summary>Encodes a Queue as a count followed by the elements, front first.</summary>
internal sealed class QueueConverter<T>(PostcardConverter<T> element) : ContainerConverter<Queue<T>>(NodeKind.Sequence, [element])
{
    public override void Write(ref PostcardWriter writer, in Queue<T> value)
    {
        if (value is null)
            NullValue.Throw<Queue<T>>();
        writer.Enter();
        writer.WriteCount(value.Count);
        foreach (var item in value)
            element.Write(ref writer, in item);
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out Queue<T> value)
    {
        value = null;
        if (!reader.TryEnter() || !ElementReader.TryReadCount(ref reader, element, out var count))
            return false;
        var queue = new Queue<T>(PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>()));
        for (var i = 0; i < count; i++)
        {
            if (!element.TryRead(ref reader, out var item))
                return false;
            queue.Enqueue(item);
        }

        reader.Leave();
        value = queue;
        return true;
    }
}
