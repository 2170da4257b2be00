using System.Reflection;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>The nullability annotations on the array elements or type arguments of a property or field.</summary>
/// <param name="UnsupportedType">
/// The first element type that is annotated as nullable although postcard cannot encode null for it, or null if there is no such type.
/// </param>
/// <param name="HasNoNulls">Whether all elements are annotated as not null.</param>
internal readonly record struct ElementAnnotations(Type? UnsupportedType, bool HasNoNulls)
{
    /// <summary>
    /// Reads the annotations of a property or field. Returns an empty result if annotations are unavailable: either the code is not
    /// annotated, or the declaring type is generic (type arguments have no annotations at run time).
    /// </summary>
    public static ElementAnnotations Read(IPropertyShape property)
    {
        if (AppContext.TryGetSwitch("System.Reflection.NullabilityInfoContext.IsSupported", out var isSupported) && !isSupported)
            return default;
        return property.MemberInfo switch
        {
            { DeclaringType.IsGenericType: true } => default,
            PropertyInfo p when MayHaveElements(p.PropertyType) => Read(new NullabilityInfoContext().Create(p)),
            FieldInfo f when MayHaveElements(f.FieldType) => Read(new NullabilityInfoContext().Create(f)),
            _ => default,
        };
    }

    private static bool MayHaveElements(Type type) => type.IsArray || type.IsGenericType;

    private static ElementAnnotations Read(NullabilityInfo member)
    {
        var hasNoNulls = true;
        if (member.Type.IsGenericType && member.Type.GetGenericTypeDefinition() == typeof(Optional<>))
            return new ElementAnnotations(null, hasNoNulls);
        var isCollection = member.Type.IsAssignableTo(typeof(System.Collections.IEnumerable));
        foreach (var element in member.ElementType is { } item ? [item] : member.GenericTypeArguments)
        {
            // Among reference types, only a string in a collection has an encoding for null.
            if (!element.Type.IsValueType && element.ReadState == NullabilityState.Nullable && !(isCollection && element.Type == typeof(string)))
                return new ElementAnnotations(element.Type, HasNoNulls: false);
            var inner = Read(element);
            if (inner.UnsupportedType is not null)
                return inner;
            hasNoNulls &= inner.HasNoNulls && (element.Type.IsValueType || element.ReadState == NullabilityState.NotNull);
        }

        return new ElementAnnotations(null, hasNoNulls);
    }
}
