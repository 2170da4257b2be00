using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Decoding;

/// <summary>Copies a decoded value through its JSON contract. The copy shares only immutable members with the original.</summary>
internal abstract class CopyPlan
{
    /// <summary>Returns the plan for an object or list type that has a <see cref="RoundTripProof"/>, or null if it cannot be copied.</summary>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Native AOT has no proofs.")]
    public static CopyPlan? Create(JsonTypeInfo? type)
    {
        if (type?.HasProperties() == true)
        {
            var members = type.Properties.Where(property => type.IsDeserialized(property) && !Immutability.IsImmutable(property.PropertyType))
                .Select(static property => (Property: property, Plan: Create(property.GetValueContract()))).ToArray();
            return members.All(static member => member is { Property.Set: not null, Plan: not null }) ? new ObjectPlan(members!) : null; // no plan is null
        }

        // The serializer reads a list interface as a List<T>.
        if ((type?.Type.GetElementType() ?? type?.ElementType) is not { } itemType
            || !(type!.Type.IsArray || type.Type.IsAssignableFrom(typeof(List<>).MakeGenericType(itemType)))) // the type has items
            return null;
        var areItemsShared = Immutability.IsImmutable(itemType);
        var itemPlan = areItemsShared ? null : Create(type.GetElementContract());
        return areItemsShared || itemPlan is not null ? (CopyPlan?)Activator.CreateInstance(typeof(ListPlan<>).MakeGenericType(itemType), [itemPlan]) : null;
    }

    public abstract object Copy(object original);

    private sealed class ObjectPlan((JsonPropertyInfo Property, CopyPlan Plan)[] mutableMembers) : CopyPlan
    {
        public override object Copy(object original)
        {
            var copy = Clone(original);
            foreach (var (property, plan) in mutableMembers)
            {
                if (property.Get?.Invoke(original) is { } member)
                    property.Set?.Invoke(copy, plan.Copy(member));
            }

            return copy;
        }

        [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
        private static extern object Clone(object original);
    }

    private sealed class ListPlan<TItem>(CopyPlan? itemPlan) : CopyPlan
    {
        public override object Copy(object original)
        {
            IList<TItem> copy = original is TItem[] array ? array.AsSpan().ToArray() : new List<TItem>((List<TItem>)original);
            for (var i = 0; itemPlan is not null && i < copy.Count; i++)
            {
                if (copy[i] is { } item)
                    copy[i] = (TItem)itemPlan.Copy(item);
            }

            return copy;
        }
    }
}
