using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Postcard.Converters;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

// Builds the converters that serialize collections in the binary postcard format, from their shapes (PolyType metadata). Common types get
// a specialized converter. Other types get a general converter, which constructs the collection through its shape.
internal sealed partial class ConverterBuilder
{
    // The visitor state for a collection whose elements are annotated as non-nullable: List<string>, as opposed to List<string?>.
    private static readonly object NonNullElementsState = new();

    public override object? VisitEnumerable<TEnumerable, TElement>(
        IEnumerableTypeShape<TEnumerable, TElement> enumerableShape, object? state = null)
    {
        if (enumerableShape.Rank > 1)
            throw CreateUnsupportedError<TEnumerable>("multidimensional arrays are not supported");
        if (enumerableShape.IsAsyncEnumerable)
            throw CreateUnsupportedError<TEnumerable>("asynchronous sequences are not supported");
        if (IsUnsupportedLifoCollection(typeof(TEnumerable)))
            throw CreateUnsupportedError<TEnumerable>("its elements would be deserialized in reverse order; use Stack<T> or a list");

        // The elements of a set, like the keys of a dictionary, never get the converter that allows null strings.
        var element = enumerableShape.IsSetType
            ? GetConverter(enumerableShape.ElementType)
            : GetElementConverter<TEnumerable, TElement>(enumerableShape.ElementType, state);
        if (typeof(TEnumerable) == typeof(Stack<TElement>))
            return new ArrayBackedConverter<Stack<TElement>, TElement>(element, static stack => stack?.ToArray(), static topFirst => new(topFirst.Reverse()));
        if (typeof(TEnumerable) == typeof(TElement[]))
            return new ArrayConverter<TElement>(element);
        if (typeof(TEnumerable) == typeof(List<TElement>))
            return new ListConverter<TElement>(element);
        if (typeof(TEnumerable) == typeof(ImmutableArray<TElement>))
            return new ArrayBackedConverter<ImmutableArray<TElement>, TElement>(element, ImmutableCollectionsMarshal.AsArray, ImmutableCollectionsMarshal.AsImmutableArray);
        if (typeof(TEnumerable) == typeof(HashSet<TElement>))
            return new HashSetConverter<TElement>(element);
        if (typeof(TEnumerable) == typeof(Queue<TElement>))
            return new QueueConverter<TElement>(element);
        if (typeof(TEnumerable).IsDefined(typeof(InlineArrayAttribute), inherit: false))
            return new InlineArrayConverter<TEnumerable, TElement>(element);
        if (enumerableShape.ConstructionStrategy == CollectionConstructionStrategy.None)
            throw CreateUnsupportedError<TEnumerable>("it has no usable constructor or factory method");

        // Only elements are serialized. If a custom collection has extra properties, WrapIfNeeded makes a write fail instead of losing them.
        var isSortedSet = enumerableShape is { IsSetType: true, SupportedComparer: CollectionComparerOptions.Comparer };
        if (isSortedSet)
            RequireComparable<TEnumerable, TElement>();
        else if (enumerableShape.IsSetType)
            return ExtendedCollectionConverter<TEnumerable>.WrapIfNeeded(new UnorderedSetConverter<TEnumerable, TElement>(enumerableShape, element));
        var converter = new EnumerableConverter<TEnumerable, TElement>(enumerableShape, element, isSortedSet);
        return ExtendedCollectionConverter<TEnumerable>.WrapIfNeeded(converter);
    }

    public override object? VisitDictionary<TDictionary, TKey, TValue>(
        IDictionaryTypeShape<TDictionary, TKey, TValue> dictionaryShape, object? state = null)
    {
        var key = GetConverter(dictionaryShape.KeyType);
        var value = GetElementConverter<TDictionary, TValue>(dictionaryShape.ValueType, state);
        if (typeof(TDictionary) == typeof(Dictionary<TKey, TValue>))
            return new DictionaryConverter<TKey, TValue>(key, value);
        if (dictionaryShape.ConstructionStrategy == CollectionConstructionStrategy.None)
            throw CreateUnsupportedError<TDictionary>("it has no usable constructor or factory method");

        // Choose the order in which entries are written. A dictionary without an order of its own is sorted by its encoded keys.
        var unsortedOrder = typeof(TDictionary).IsAssignableTo(typeof(OrderedDictionary<TKey, TValue>)) ? MapOrder.Preserved : MapOrder.ByEncodedKey;
        var order = dictionaryShape.SupportedComparer == CollectionComparerOptions.Comparer ? MapOrder.ByKey : unsortedOrder;
        if (order == MapOrder.ByKey)
            RequireComparable<TDictionary, TKey>();
        return ExtendedCollectionConverter<TDictionary>.WrapIfNeeded(new MapConverter<TDictionary, TKey, TValue>(dictionaryShape, key, value, order));
    }

    /// <summary>
    /// Returns the converter for a collection's elements. String elements may be null, unless the property or field that holds the
    /// collection annotates its elements as non-nullable.
    /// </summary>
    private PostcardConverter<T> GetElementConverter<TCollection, T>(ITypeShape<T> element, object? state)
    {
        if (!ReferenceEquals(state, NonNullElementsState))
        {
            return typeof(T) == typeof(string) && !customConverters.ContainsKey(typeof(string))
                ? (PostcardConverter<T>)BuiltInConverters.NullableString
                : GetConverter(element);
        }

        // Nullability annotations apply only if the element type is an array element or a type argument of the collection. This check also
        // prevents infinite recursion when a collection's element type is the collection type itself.
        var isAnnotated = typeof(TCollection).IsArray || typeof(TCollection).GenericTypeArguments.Contains(typeof(T));
        return isAnnotated ? GetNonNullElementsConverter(element) : GetConverter(element);
    }

    // Builds a collection converter that rejects null strings. The converter cache is bypassed, because List<string> and List<string?> are
    // the same run-time type and would share one cached converter.
    private PostcardConverter<T> GetNonNullElementsConverter<T>(ITypeShape<T> shape) =>
        shape is IEnumerableTypeShape or IDictionaryTypeShape && HasStringArgument(typeof(T)) && !HasPredefinedConverter(shape)
            ? (PostcardConverter<T>)shape.Accept(this, NonNullElementsState)! // not null: every Visit method returns a converter
            : GetConverter(shape);

    private static bool HasStringArgument(Type type) =>
        (type.GetElementType() is { } element ? [element] : type.GenericTypeArguments).Any(static t => t == typeof(string) || HasStringArgument(t));

    private void RequireComparable<TCollection, T>()
    {
        if (!typeof(IComparable<T>).IsAssignableFrom(typeof(T)) && !typeof(IComparable).IsAssignableFrom(typeof(T))
            && Nullable.GetUnderlyingType(typeof(T)) is null)
            throw CreateUnsupportedError<TCollection>(
                $"{typeof(T).GetDisplayName()} is not comparable, so a sorted collection cannot order its elements");
    }

    private static bool IsUnsupportedLifoCollection(Type type) =>
        type.IsGenericType && type.GetGenericTypeDefinition() is var definition
        && (definition == typeof(ConcurrentStack<>)
            || definition == typeof(ConcurrentBag<>) || definition == typeof(ImmutableStack<>)
            || definition == typeof(IImmutableStack<>));
}
