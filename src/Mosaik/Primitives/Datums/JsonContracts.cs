using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Extension methods that inspect System.Text.Json contracts (<see cref="JsonTypeInfo"/>) to determine how a type or property is
/// serialized.
/// </summary>
internal static class JsonContracts
{
    /// <summary>
    /// Returns the contract for a type, or null if there is none. For a nullable value type, returns the underlying type's contract.
    /// </summary>
    public static JsonTypeInfo? ContractOf(this JsonSerializerOptions options, Type? type) =>
        type is null || !options.TryGetTypeInfo(type, out var contract) ? null
        : Nullable.GetUnderlyingType(type) is { } inner && !contract.HasCustomConverter() ? options.ContractOf(inner)
        : contract;

    /// <summary>The contract of a property's value; null if the property has its own converter.</summary>
    public static JsonTypeInfo? Contract(this JsonPropertyInfo property) => property.CustomConverter is null ? property.Options.ContractOf(property.PropertyType) : null;

    public static JsonTypeInfo? Element(this JsonTypeInfo type) => type.Options.ContractOf(type.ElementType);

    public static bool HasCustomConverter(this JsonTypeInfo type) => type.Converter.GetType().Assembly != typeof(JsonSerializer).Assembly;

    /// <summary>
    /// Whether the type is serialized as a JSON object with properties. F# options are excluded: their contract has the kind Object, but
    /// they only wrap another type.
    /// </summary>
    public static bool HasProperties(this JsonTypeInfo type) => type is { Kind: JsonTypeInfoKind.Object, ElementType: null };

    /// <summary>Whether the serializer deserializes the property, as opposed to only writing it.</summary>
    public static bool Reads(this JsonTypeInfo type, JsonPropertyInfo property) => property.Set is not null || property.AssociatedParameter is not null
        || ((property.ObjectCreationHandling ?? type.PreferredPropertyObjectCreationHandling ?? type.Options.PreferredObjectCreationHandling) == JsonObjectCreationHandling.Populate
            && property.Get is not null && !property.PropertyType.IsValueType && property.PropertyType != typeof(string));

    /// <summary>Whether the application has excluded a property from writing or from reading, with an attribute, an option or a modifier.</summary>
    public static bool Ignores(this JsonTypeInfo type, JsonPropertyInfo property) => property.Get is null
        || property.IgnoreCondition() is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting
        || (!type.Reads(property) && property.AttributeProvider switch
        {
            PropertyInfo { SetMethod.IsPublic: true } => true,
            MemberInfo member when MemberStorage.IsTransient(member) => true,
            _ when property.PropertyType != typeof(string) && property.PropertyType.IsAssignableTo(typeof(System.Collections.IEnumerable)) => false,
            FieldInfo => type.Options.IgnoreReadOnlyFields,
            _ => type.Options.IgnoreReadOnlyProperties,
        });

    /// <summary>
    /// Whether a deserialized property of a nullable or reference type can be set to null. A non-nullable annotation alone does not forbid
    /// null, because applications store null in such properties and must be able to import their exported data.
    /// </summary>
    public static bool AcceptsNull(this JsonPropertyInfo property)
    {
        if (property is { Set: null, AssociatedParameter: null } or { IsSetNullable: false, Options.RespectNullableAnnotations: true })
            return false;
        if (property.IsGetNullable || property.Contract()?.Kind is not (JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary))
            return true;

        // Null is unsafe for a collection that a getter wraps or that callers cannot assign, because the type assumes that it exists.
        var isWrapped = property.AttributeProvider is PropertyInfo { GetMethod: { } getter, CanWrite: false } && !getter.IsDefined(typeof(CompilerGeneratedAttribute));
        return !isWrapped && property is not { AssociatedParameter: null, AttributeProvider: PropertyInfo { CanWrite: false } or FieldInfo { IsInitOnly: true } };
    }

    /// <summary>Returns the concrete types, among this type and those nested in it, that have no constructor that the serializer can use.</summary>
    public static IEnumerable<Type> TypesWithoutConstructor(this JsonTypeInfo? type, HashSet<Type> seen)
    {
        if (type is null || !seen.Add(type.Type))
            return [];
        if (type.HasProperties() && type is { CreateObject: null, ConstructorAttributeProvider: null, Type.IsAbstract: false, PolymorphismOptions: null })
            return [type.Type];
        var cases = type.PolymorphismOptions?.DerivedTypes.Select(derived => type.Options.ContractOf(derived.DerivedType)) ?? [];
        return type.Properties.Where(type.Reads).Select(Contract).Concat(cases).Append(type.Element()).SelectMany(inner => inner.TypesWithoutConstructor(seen));
    }

    public static JsonIgnoreCondition? IgnoreCondition(this JsonPropertyInfo property) =>
        (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition;

    /// <summary>Finds the property with the given JSON name. Returns null if no such property is serialized or deserialized.</summary>
    public static JsonPropertyInfo? Find(this JsonTypeInfo type, string name) =>
        type.Properties.FirstOrDefault(property => type.Names().Equals(property.Name, name) && !property.IsExtensionData && (property.Get is not null || property.Set is not null));

    /// <summary>Returns the comparer for the type's JSON property names. Dictionary keys are always case-sensitive.</summary>
    public static StringComparer Names(this JsonTypeInfo? type) =>
        type is { Kind: JsonTypeInfoKind.Object, Options.PropertyNameCaseInsensitive: true } ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;

    /// <summary>
    /// Returns the contract of the derived type that the value's type discriminator selects. Returns <paramref name="type"/> if there is no
    /// matching discriminator.
    /// </summary>
    public static JsonTypeInfo CaseOf(this JsonTypeInfo type, JsonElement value) =>
        type.PolymorphismOptions is { } cases && value.ValueKind == JsonValueKind.Object && value.TryGetProperty(cases.TypeDiscriminatorPropertyName, out var name)
            ? type.Options.ContractOf(cases.DerivedTypes.FirstOrDefault(derived => FormattableString.Invariant($"{derived.TypeDiscriminator}") == name.ToString()).DerivedType) ?? type
            : type;

    /// <summary>
    /// Whether the serializer can instantiate the type and, recursively, the types of all its deserialized properties and elements.
    /// </summary>
    public static bool IsReadable(this JsonTypeInfo type) => IsReadable(type, []);

    public static bool WritesSame(this JsonTypeInfo type, object? one, object? other) =>
        JsonElement.DeepEquals(JsonSerializer.SerializeToElement(one, type), JsonSerializer.SerializeToElement(other, type));

    private static bool IsReadable(JsonTypeInfo? type, HashSet<Type> seen)
    {
        if (type is null || type.Kind == JsonTypeInfoKind.None || !seen.Add(type.Type))
            return true;
        if (type.PolymorphismOptions is { } cases && type.Type.IsAbstract)
            return cases.DerivedTypes.All(derived => derived.TypeDiscriminator is not null && IsReadable(type.Options.ContractOf(derived.DerivedType), seen));
        if (type.HasProperties())
        {
            var bound = type.Properties.Count(static property => property.AssociatedParameter is { IsMemberInitializer: false });
            return (type.CreateObject is not null || (!type.Type.IsAbstract && (type.ConstructorAttributeProvider as ConstructorInfo)?.GetParameters().Length == bound))
                && type.Properties.All(property => property.Get is null || !type.Reads(property) || IsReadable(property.Contract(), seen));
        }

        try
        {
            _ = JsonSerializer.Deserialize(type.Kind switch { JsonTypeInfoKind.Enumerable => "[]", JsonTypeInfoKind.Dictionary => "{}", _ => "null" }, type);
            return IsReadable(type.Element(), seen);
        }
        catch (NotSupportedException)
        {
            return false; // a trial deserialization is the only way to find out whether a collection type can be instantiated
        }
    }
}
