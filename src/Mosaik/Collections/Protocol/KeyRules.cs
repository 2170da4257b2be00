using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Postcard;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Collections.Protocol;

/// <summary>Validates key types. Each key must have exactly one encoding, because replicas compare keys by their encoded bytes.</summary>
internal static class KeyRules
{
    /// <summary>Returns why a type cannot be a key, or null if it can.</summary>
    public static string? FindProblem<T>()
    {
        if (FindProblem(typeof(T)) is { } reason)
            return reason;

        if (NeedsNoShape<T>())
            return typeof(T).GenericTypeArguments.Select(FindProblem).FirstOrDefault(static r => r is not null);
        return FindProblem(PostcardSerializer.ShapeOf<T>(), visitedTypes: []);
    }

    /// <summary>
    /// Returns the name of a key's publicly settable property or field, or null if there is none. Such a member deserves a warning, because
    /// all readers on a node share the same key objects.
    /// </summary>
    /// <typeparam name="T">A valid key type.</typeparam>
    public static string? FindMutableMember<T>() =>
        typeof(T).IsValueType || PostcardSerializer.CanEncodeWithoutShape<T>() || PostcardSerializer.ShapeOf<T>() is not IObjectTypeShape shape
            ? null
            : shape.Properties.FirstOrDefault(static p => IsMutable(p.MemberInfo))?.Name;

    /// <summary>Whether a key is or contains a serialized value of the given type.</summary>
    /// <typeparam name="T">A valid key type.</typeparam>
    public static bool Contains<T>(Type part) =>
        NeedsNoShape<T>() ? Contains(typeof(T), part) : Contains(PostcardSerializer.ShapeOf<T>(), part, visitedTypes: []);

    public static bool IsComparable<T>() => typeof(T).IsAssignableTo(typeof(IComparable<T>)) || typeof(T).IsAssignableTo(typeof(IComparable));

    /// <summary>Whether the type's default order depends on the current culture, and can therefore differ between nodes.</summary>
    public static bool HasCultureSensitiveComparer(Type type) =>
        type == typeof(string) || (type.IsAssignableTo(typeof(ITuple)) && type.GenericTypeArguments.Any(HasCultureSensitiveComparer));

    /// <summary>Whether the application has defined an order for a type.</summary>
    public static bool HasOwnComparer<T>() => !IsBuiltIn(typeof(T)) && IsComparable<T>();

    // Built-in types are checked without their type shape (serialization metadata). Under Native AOT, shapes exist only for application types.
    private static bool NeedsNoShape<T>() => PostcardSerializer.CanEncodeWithoutShape<T>() || typeof(T).Namespace == typeof(Primitives.PeerId).Namespace;

    private static bool Contains(Type? type, Type part) =>
        type is not null && (type == part || type.GenericTypeArguments.Append(type.GetElementType()).Any(child => Contains(child, part)));

    private static bool Contains(ITypeShape shape, Type part, HashSet<Type> visitedTypes) => shape.Type == part
        || (visitedTypes.Add(shape.Type) && !IsSimpleBuiltIn(shape.Type) && !HasCustomConverter(shape)
            && GetChildShapes(shape).Any(child => Contains(child, part, visitedTypes)));

    private static bool IsSimpleBuiltIn(Type type) => IsBuiltIn(type) && !type.IsGenericType && !type.IsArray;

    // A custom converter decides what is serialized, so the fields of such a type are not searched.
    private static bool HasCustomConverter(ITypeShape shape) =>
        shape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;

    private static bool IsBuiltIn(Type type) =>
        type.IsEnum || type.Assembly == typeof(KeyRules).Assembly || $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    private static bool IsMutable(MemberInfo? member) => member switch
    {
        PropertyInfo { SetMethod: { IsPublic: true } setter } =>
            !setter.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)),
        FieldInfo field => field is { IsPublic: true, IsInitOnly: false },
        _ => false,
    };

    private static string? FindProblem(Type type)
    {
        if (type == typeof(float) || type == typeof(double))
            return $"{type.GetDisplayName()} can serialize equal values differently, and NaN is not equal to itself";
        var isJson = type == typeof(JsonElement) || type.IsAssignableTo(typeof(JsonNode));
        return isJson ? $"{type.GetDisplayName()} can serialize equal values differently" : null;
    }

    private static string? FindProblem(ITypeShape shape, HashSet<Type> visitedTypes)
    {
        if (FindProblem(shape.Type) is { } reason)
            return reason;
        if (!visitedTypes.Add(shape.Type) || shape.Type == typeof(string) || HasCustomConverter(shape))
            return null;
        return shape switch
        {
            // Only sorted collections take an IComparer.
            IDictionaryTypeShape { SupportedComparer: not CollectionComparerOptions.Comparer } =>
                $"{shape.Type.GetDisplayName()} has no defined element order; use a sorted dictionary",
            IEnumerableTypeShape { IsSetType: true, SupportedComparer: not CollectionComparerOptions.Comparer } =>
                $"{shape.Type.GetDisplayName()} has no defined element order; use a sorted set",
            _ => GetChildShapes(shape).Select(child => FindProblem(child, visitedTypes)).FirstOrDefault(static r => r is not null),
        };
    }

    private static IEnumerable<ITypeShape> GetChildShapes(ITypeShape shape) => shape switch
    {
        IObjectTypeShape o => PostcardSerializer.MembersOf(o).Select(static p => p.PropertyType),
        IOptionalTypeShape o => [o.ElementType],
        IDictionaryTypeShape d => [d.KeyType, d.ValueType],
        IEnumerableTypeShape e => [e.ElementType],
        IUnionTypeShape u => u.UnionCases.Select(static c => c.UnionCaseType),
        ISurrogateTypeShape s => [s.SurrogateType],
        _ => [],
    };
}
