using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Primitives;

/// <summary>Reads the comparers of dictionaries and sets, which no serializer stores.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A comparer without metadata is not compared.")]
internal static class CollectionComparers
{
    private static readonly ConditionalWeakTable<Type, StrongBox<PropertyInfo?>> Properties = [];

    /// <summary>Returns the property that has the comparer of a collection type, or null.</summary>
    public static PropertyInfo? FindProperty(Type type) =>
        Array.Find(type.GetProperties(), static property => property is { Name: "Comparer" or "KeyComparer", GetMethod.IsStatic: false });

    /// <summary>Whether a collection has a comparer other than the default one, which its copy lacks.</summary>
    public static bool IsLost(object original, object copy) => GetCustomComparer(original) is { } comparer && GetCustomComparer(copy) is var kept
        && !comparer.Equals(kept) && (comparer is StringComparer || comparer.GetType() != kept?.GetType());

    private static object? GetCustomComparer(object collection)
    {
        var property = Properties.GetValue(collection.GetType(), static type => new(FindProperty(type))).Value;
        if (!MemberStorage.IsFrameworkType(property?.DeclaringType) || property?.GetValue(collection) is not { } comparer)
            return null;

        // For equality, the ordinal comparer is the default one. The other defaults derive from EqualityComparer<T> or Comparer<T>, and so
        // do the comparers that wrap a delegate.
        if (comparer == StringComparer.Ordinal)
            return property.PropertyType == typeof(IEqualityComparer<string>) ? null : comparer;
        var type = comparer.GetType();
        var isDefault = MemberStorage.IsFrameworkType(type) && type.BaseType?.Name is "EqualityComparer`1" or "Comparer`1"
            && type.Name is not ("ComparisonComparer`1" or "DelegateEqualityComparer`1");
        return isDefault ? null : comparer;
    }
}
