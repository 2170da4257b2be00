using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Primitives;

/// <summary>Reads the comparers of dictionaries and sets, which no serializer stores.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A comparer without metadata is not compared.")]
internal static class CollectionComparers
{
    // A generic type can contain ever larger forms of itself, so the search of a type needs a limit.
    private const int MaxSearchedTypes = 1024;

    private static readonly ConditionalWeakTable<Type, StrongBox<PropertyInfo?>> Properties = [];
    private static readonly ConditionalWeakTable<Type, StrongBox<bool>> SearchResults = [];

    /// <summary>Returns the property that has the comparer of a collection type, or null.</summary>
    public static PropertyInfo? FindProperty(Type type) =>
        Array.Find(type.GetProperties(), static property => property is { Name: "Comparer" or "KeyComparer", GetMethod.IsStatic: false });

    /// <summary>Whether a value of a type can be or contain a dictionary or a set.</summary>
    public static bool MayOccurIn(Type type) => SearchResults.GetValue(type, static root => new(Search(root, []))).Value;

    /// <summary>
    /// Whether a collection has a comparer other than the default one, which its copy lacks. A copy that is a list needs none, because the
    /// declared type then has no lookups.
    /// </summary>
    public static bool IsLost(object original, object copy)
    {
        if (GetComparer(original) is not { } comparer || IsDefault(comparer) || GetComparer(copy) is not { } kept)
            return false;

        // For equality, the ordinal comparer is the default one.
        var isEquivalent = comparer.Equals(kept) || (comparer == StringComparer.Ordinal && kept == EqualityComparer<string>.Default);
        return !isEquivalent && (comparer is StringComparer || comparer.GetType() != kept.GetType());
    }

    private static object? GetComparer(object collection)
    {
        var property = Properties.GetValue(collection.GetType(), static type => new(FindProperty(type) ?? FindWrappedCollection(type))).Value;
        if (!MemberStorage.IsFrameworkType(property?.DeclaringType) || property?.GetValue(collection) is not { } value)
            return null;
        return property.Name is "Dictionary" or "Set" ? GetComparer(value) : value;
    }

    // ReadOnlyDictionary and ReadOnlySet show the collection that they wrap only to their subclasses.
    private static PropertyInfo? FindWrappedCollection(Type type) =>
        Array.Find(type.GetProperties(BindingFlags.Instance | BindingFlags.NonPublic), static property => property.Name is "Dictionary" or "Set");

    // The defaults derive from EqualityComparer<T> or Comparer<T>, and so do the comparers that wrap a delegate.
    private static bool IsDefault(object comparer) => comparer.GetType() is var type && MemberStorage.IsFrameworkType(type)
        && type.BaseType?.Name is "EqualityComparer`1" or "Comparer`1" && type.Name is not ("ComparisonComparer`1" or "DelegateEqualityComparer`1");

    private static bool Search(Type? type, HashSet<Type> visitedTypes)
    {
        if (type is null || !visitedTypes.Add(type))
            return false;
        if (visitedTypes.Count > MaxSearchedTypes)
            return true;
        var parts = type.GenericTypeArguments.Append(type.GetElementType());
        if (MemberStorage.IsFrameworkType(type))
        {
            var hasLookups = type.IsAssignableTo(typeof(IEnumerable)) && (type.Name.Contains("Dictionary", StringComparison.Ordinal)
                || type.Name.Contains("Set`", StringComparison.Ordinal) || type.Name.StartsWith("Sorted", StringComparison.Ordinal));
            return hasLookups || parts.Any(part => Search(part, visitedTypes));
        }

        // Every serializer declares the subclasses of a concrete class in the arguments of attributes.
        var subclasses = type.CustomAttributes.SelectMany(static attribute => attribute.ConstructorArguments).Select(static argument => argument.Value as Type);
        var fields = MemberStorage.GetMembers(type).OfType<FieldInfo>().Select(static field => field.FieldType);
        return type.IsAbstract || parts.Concat(subclasses).Concat(fields).Append(type.BaseType).Any(part => Search(part, visitedTypes));
    }
}
