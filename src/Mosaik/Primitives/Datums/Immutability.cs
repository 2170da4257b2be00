using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Primitives;

/// <summary>Decides whether several readers can safely share one decoded value.</summary>
internal static class Immutability
{
    private const BindingFlags DeclaredFields = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Whether nothing that is reachable from a value of the type can be modified. The result is false in case of doubt.</summary>
    public static bool IsImmutable(Type type) => IsImmutable(type, []);

    private static bool IsImmutableCollection(Type type) => type is { Namespace: "System.Collections.Immutable", IsNested: false };

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Trimming removes only unused fields, and Native AOT does not reach the call.")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Trimming removes only unused fields, and Native AOT does not reach the call.")]
    private static bool IsImmutable(Type type, HashSet<Type> visitedTypes)
    {
        if (type.IsPrimitive || type == typeof(string) || type == typeof(Uri) || !visitedTypes.Add(type))
            return true;
        if (IsImmutableCollection(type))
            return type.GenericTypeArguments.All(argument => IsImmutable(argument, visitedTypes));

        // Arrays are mutable. Fields cannot be checked reliably under Native AOT, or if the value may belong to a subclass.
        if (type.IsArray || type.IsAbstract || type == typeof(object) || !RuntimeFeature.IsDynamicCodeSupported || DeclaresSubclasses(type))
            return false;
        for (var currentType = type; currentType is not null; currentType = currentType.BaseType)
        {
            // Every reader gets its own copy of a struct, so the fields of a struct may be writable.
            if (!currentType.GetFields(DeclaredFields).All(field => (field.IsInitOnly || type.IsValueType) && IsImmutable(field.FieldType, visitedTypes)))
                return false;
        }

        return true;
    }

    private static bool DeclaresSubclasses(Type type) =>
        type.CustomAttributes.Any(static attribute => attribute.AttributeType.Name is "JsonDerivedTypeAttribute" or "DerivedTypeShapeAttribute");
}
