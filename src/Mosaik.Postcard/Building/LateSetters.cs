using System.Reflection;
using System.Text.Json.Serialization;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>
/// Sets the members that a shape has no setter for, once the object exists: a get-only collection is cleared and filled, and a
/// non-public setter is called if the property has <c>[JsonInclude]</c>.
/// </summary>
internal sealed class LateSetters : TypeShapeVisitor
{
    private static readonly LateSetters Instance = new();

    public static bool CanSet(IPropertyShape property) =>
        property.HasGetter && HiddenState.IsStoredIn(property) && (Included(property) is not null || RefillOf(property.PropertyType) is not null);

    /// <summary>Creates the setter of a member. <see cref="CanSet"/> must be true for it.</summary>
    public static Setter<TOwner, T> Of<TOwner, T>(IPropertyShape<TOwner, T> property)
    {
        if (Included(property) is { } included)
        {
            return (ref owner, value) =>
            {
                object? boxed = owner;
                included.SetValue(boxed, value);
                owner = (TOwner)boxed!; // an object that is being read is not null
            };
        }

        var (getter, refill) = (property.GetGetter(), (Action<T, T>)RefillOf(property.PropertyType)!); // checked by CanSet
        return (ref owner, value) =>
        {
            var target = getter(ref owner);
            if (target is not null && value is not null)
                refill(target, value);
            else if (target is not null || value is not null)
                throw new InvalidOperationException($"{typeof(TOwner).DisplayName()}.{property.Name} has no setter, so it cannot change from or to null.");
        };
    }

    public override object? VisitEnumerable<TEnumerable, TElement>(
        IEnumerableTypeShape<TEnumerable, TElement> enumerableShape, object? state = null) =>
        enumerableShape.ConstructionStrategy == CollectionConstructionStrategy.Mutable ? Refill<TEnumerable, TElement>() : null;

    public override object? VisitDictionary<TDictionary, TKey, TValue>(
        IDictionaryTypeShape<TDictionary, TKey, TValue> dictionaryShape, object? state = null) =>
        dictionaryShape.ConstructionStrategy == CollectionConstructionStrategy.Mutable ? Refill<TDictionary, KeyValuePair<TKey, TValue>>() : null;

    private static PropertyInfo? Included(IPropertyShape property) =>
        property.MemberInfo is PropertyInfo { SetMethod: not null } info && info.IsDefined(typeof(JsonIncludeAttribute)) ? info : null;

    private static object? RefillOf(ITypeShape shape) => shape is IEnumerableTypeShape or IDictionaryTypeShape ? shape.Accept(Instance) : null;

    private static Action<TCollection, TCollection>? Refill<TCollection, TElement>()
    {
        if (typeof(TCollection).IsValueType || !typeof(TCollection).IsAssignableTo(typeof(ICollection<TElement>)))
            return null;
        return static (target, source) =>
        {
            var collection = (ICollection<TElement>)target!; // the setter passes no null
            collection.Clear();
            foreach (var element in (ICollection<TElement>)source!)
                collection.Add(element);
        };
    }
}
