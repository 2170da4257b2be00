using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes a HashSet as a count followed by the elements, sorted by their encoded bytes. Duplicates are merged on reading.</summary>
internal sealed class HashSetConverter<T>(PostcardConverter<T> elementConverter) : ContainerConverter<HashSet<T>>(NodeKind.Set, [elementConverter])
{
    public override void Write(ref PostcardWriter writer, in HashSet<T> value)
    {
        if (value is null)
            NullValue.Throw<HashSet<T>>();
        writer.Enter();
        writer.WriteCount(value.Count);
        var origin = writer.Position;
        var sorter = new EncodedEntrySorter(value.Count);
        foreach (var item in value)
        {
            var start = writer.Position;
            elementConverter.Write(ref writer, in item);
            sorter.RecordEntry(start, keyEnd: writer.Position, end: writer.Position); // the entire element is the sort key
        }

        sorter.Finish(ref writer, origin);
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out HashSet<T> value)
    {
        value = null;
        if (!reader.TryEnter() || !ElementReader.TryReadCount(ref reader, elementConverter, out var count))
            return false;

        // Each entry also needs 12 bytes for a bucket, a hash code and a next index.
        var set = new HashSet<T>(PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>() + 12));

        // The byte range of the previous element, for the order check on canonical input. It is -1 before the first element.
        int previousStart = -1, previousEnd = -1;
        for (var i = 0; i < count; i++)
        {
            var start = reader.Position;
            if (!elementConverter.TryRead(ref reader, out var item)
                || !reader.TryCheckAscending(previousStart, previousEnd, start, reader.Position))
                return false;
            (previousStart, previousEnd) = (start, reader.Position);
            set.Add(item);
        }

        reader.Leave();
        value = set;
        return true;
    }
}

/// <summary>Encodes unordered sets other than HashSet, in the same format as <see cref="HashSetConverter{T}"/>.</summary>
internal sealed class UnorderedSetConverter<TSet, T> : ContainerConverter<TSet>
{
    private readonly HashSetConverter<T> _inner;
    private readonly Func<TSet, IEnumerable<T>> _enumerate;
    private readonly MutableCollectionConstructor<T, TSet>? _create;
    private readonly EnumerableAppender<TSet, T>? _append;
    private readonly ParameterizedCollectionConstructor<T, T, TSet>? _createFrom;

    public UnorderedSetConverter(IEnumerableTypeShape<TSet, T> shape, PostcardConverter<T> elementConverter)
        : base(NodeKind.Set, [elementConverter])
    {
        _inner = new HashSetConverter<T>(elementConverter);
        _enumerate = shape.GetGetEnumerable();
        if (shape.ConstructionStrategy == CollectionConstructionStrategy.Mutable)
        {
            _create = shape.GetDefaultConstructor();
            _append = shape.GetAppender();
        }
        else
        {
            _createFrom = shape.GetParameterizedConstructor();
        }
    }

    public override void Write(ref PostcardWriter writer, in TSet value)
    {
        if (value is null)
            NullValue.Throw<TSet>();
        _inner.Write(ref writer, value as HashSet<T> ?? new HashSet<T>(_enumerate(value)));
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TSet value)
    {
        value = default;
        if (!_inner.TryRead(ref reader, out var set))
            return false;
        if (set is TSet compatibleSet)
        {
            value = compatibleSet;
        }
        else if (_append is not null)
        {
            var result = _create!(new() { Capacity = set.Count }); // not null when _append is not null
            foreach (var item in set)
                _append(ref result, item);
            value = result;
        }
        else
        {
            value = _createFrom!(set.ToArray()); // not null when _append is null
        }

        return true;
    }
}
