using System.Reflection;
using System.Text.Json.Serialization;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>
/// Creates setters for properties that PolyType cannot set. These "late" setters run after the object is constructed. They clear and refill
/// a get-only collection, or call the non-public setter of a property that has <c>[JsonInclude]</c>.
/// </summary>
internal sealed class LateSetters : TypeShapeVisitor
{
    private static readonly LateSetters Instance = new();

    public static bool CanSet(IPropertyShape property) =>
        property.HasGetter && HiddenState.StoresValue(property) && (FindJsonIncludeProperty(property) is not null || CreateRefillAction(property.PropertyType) is not null);

    /// <summary>The caller must first check <see cref="CanSet"/>.</summary>
    public static Setter<TOwner, T> Create<TOwner, T>(IPropertyShape<TOwner, T> property)
    {
        if (FindJsonIncludeProperty(property) is { } jsonProperty)
        {
            return (ref owner, value) =>
            {
                object? boxed = owner;
                jsonProperty.SetValue(boxed, value);
                owner = (TOwner)boxed!; // not null: the object has already been constructed
            };
        }

        var (getter, refill) = (property.GetGetter(), (Action<T, T>)CreateRefillAction(property.PropertyType)!); // checked by CanSet
        return (ref owner, value) =>
        {
            var target = getter(ref owner);
            if (target is not null && value is not null)
                refill(target, value);
            else if (target is not null || value is not null)
                throw new InvalidOperationException($"{typeof(TOwner).GetDisplayName()}.{property.Name} has no setter, so it cannot change from or to null.");
        };
    }

    public override object? VisitEnumerable<TEnumerable, TElement>(
        IEnumerableTypeShape<TEnumerable, TElement> enumerableShape, object? state = null) =>
        enumerableShape.ConstructionStrategy == CollectionConstructionStrategy.Mutable ? CreateRefill<TEnumerable, TElement>() : null;

    public override object? VisitDictionary<TDictionary, TKey, TValue>(
        IDictionaryTypeShape<TDictionary, TKey, TValue> dictionaryShape, object? state = null) =>
        dictionaryShape.ConstructionStrategy == CollectionConstructionStrategy.Mutable ? CreateRefill<TDictionary, KeyValuePair<TKey, TValue>>() : null;

    private static PropertyInfo? FindJsonIncludeProperty(IPropertyShape property) =>
        property.MemberInfo is PropertyInfo { SetMethod: not null } info && info.IsDefined(typeof(JsonIncludeAttribute)) ? info : null;

    private static object? CreateRefillAction(ITypeShape shape) => shape is IEnumerableTypeShape or IDictionaryTypeShape ? shape.Accept(Instance) : null;

    private static Action<TCollection, TCollection>? CreateRefill<TCollection, TElement>()
    {
        if (typeof(TCollection).IsValueType || !typeof(TCollection).IsAssignableTo(typeof(ICollection<TElement>)))
            return null;
        return static (target, source) =>
        {
            var collection = (ICollection<TElement>)target!; // the caller has checked both arguments for null
            collection.Clear();
            foreach (var element in (ICollection<TElement>)source!)
                collection.Add(element);
        };
    }
}
