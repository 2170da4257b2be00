using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>Inspects System.Text.Json contracts (<see cref="JsonTypeInfo"/>) to determine how a type or property is serialized.</summary>
internal static class JsonContracts
{
    /// <summary>Returns a type's contract, or null. For a nullable value type, returns the underlying type's contract.</summary>
    public static JsonTypeInfo? FindContract(this JsonSerializerOptions options, Type? type)
    {
        if (type is null || !options.TryGetTypeInfo(type, out var contract))
            return null;
        return Nullable.GetUnderlyingType(type) is { } inner && !contract.HasCustomConverter() ? options.FindContract(inner) : contract;
    }

    /// <summary>The contract of a property's value; null if the property has its own converter.</summary>
    public static JsonTypeInfo? GetValueContract(this JsonPropertyInfo property) =>
        property.CustomConverter is null ? property.Options.FindContract(property.PropertyType) : null;

    public static JsonTypeInfo? GetElementContract(this JsonTypeInfo type) => type.Options.FindContract(type.ElementType);

    public static bool HasCustomConverter(this JsonTypeInfo type) => type.Converter.GetType().Assembly != typeof(JsonSerializer).Assembly;

    /// <summary>
    /// Whether the type is serialized as a JSON object with properties. F# options are excluded: their contract has the kind Object, but
    /// they only wrap another type.
    /// </summary>
    public static bool HasProperties(this JsonTypeInfo type) => type is { Kind: JsonTypeInfoKind.Object, ElementType: null };

    /// <summary>Whether the serializer deserializes the property, as opposed to only writing it.</summary>
    public static bool IsDeserialized(this JsonTypeInfo type, JsonPropertyInfo property)
    {
        if (property.Set is not null || property.AssociatedParameter is not null)
            return true;
        var handling = property.ObjectCreationHandling
            ?? type.PreferredPropertyObjectCreationHandling ?? type.Options.PreferredObjectCreationHandling;
        var canBePopulated = property.Get is not null && !property.PropertyType.IsValueType && property.PropertyType != typeof(string);
        return handling == JsonObjectCreationHandling.Populate && canBePopulated;
    }

    /// <summary>Whether the application has excluded a property from writing or reading, with an attribute, an option or a modifier.</summary>
    public static bool IsIgnored(this JsonTypeInfo type, JsonPropertyInfo property)
    {
        if (property.Get is null
            || property.GetIgnoreCondition() is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting)
            return true;
        if (type.IsDeserialized(property))
            return false;
        var isCollection = property.PropertyType != typeof(string) && property.PropertyType.IsAssignableTo(typeof(System.Collections.IEnumerable));

        // The property is written but never read back. Decide whether that is intentional.
        return property.AttributeProvider switch
        {
            PropertyInfo { SetMethod.IsPublic: true } => true, // the setter was removed from the contract on purpose
            MemberInfo member when MemberStorage.IsPendingEventList(member) => true, // an entity's DomainEvents must not be dispatched again
            _ when isCollection => false, // the IgnoreReadOnly options do not apply to collections
            FieldInfo => type.Options.IgnoreReadOnlyFields,
            _ => type.Options.IgnoreReadOnlyProperties,
        };
    }

    /// <summary>
    /// Whether the JSON may contain null for a property of a nullable or reference type. A non-nullable annotation alone does not forbid
    /// null: applications store null in such properties anyway, and must be able to import the data that they have exported.
    /// </summary>
    public static bool AcceptsNull(this JsonPropertyInfo property)
    {
        var hasNoSetterOrParameter = property is { Set: null, AssociatedParameter: null };
        if (hasNoSetterOrParameter || property is { IsSetNullable: false, Options.RespectNullableAnnotations: true })
            return false;
        if (property.IsGetNullable || property.GetValueContract()?.Kind is not (JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary))
            return true;

        // The property is a non-nullable collection. Its class relies on that if the getter wraps a field, as in
        // "Items => _items.AsReadOnly()", or if neither a setter nor the constructor lets callers assign the collection.
        var isWrapped = property.AttributeProvider is PropertyInfo { GetMethod: { } getter, CanWrite: false }
            && !getter.IsDefined(typeof(CompilerGeneratedAttribute));
        var isReadOnly = property.AttributeProvider is PropertyInfo { CanWrite: false } or FieldInfo { IsInitOnly: true };
        return !isWrapped && (!isReadOnly || property.AssociatedParameter is not null);
    }

    /// <summary>Returns the types, among this type and those nested in it, that have no constructor that the serializer can use.</summary>
    public static IEnumerable<Type> FindTypesWithoutConstructor(this JsonTypeInfo? type, HashSet<Type> visitedTypes)
    {
        if (type is null || !visitedTypes.Add(type.Type))
            return [];
        if (type.HasProperties() && type is { PolymorphismOptions: null, CreateObject: null } && (type.Type.IsAbstract || type.ConstructorAttributeProvider is null))
            return [type.Type];
        var polymorphicCases = type.PolymorphismOptions?.DerivedTypes.Select(derived => type.Options.FindContract(derived.DerivedType)) ?? [];
        var propertyContracts = type.Properties.Where(type.IsDeserialized).Select(GetValueContract);
        var nestedContracts = propertyContracts.Concat(polymorphicCases).Append(type.GetElementContract());
        return nestedContracts.SelectMany(nested => nested.FindTypesWithoutConstructor(visitedTypes));
    }

    public static JsonIgnoreCondition? GetIgnoreCondition(this JsonPropertyInfo property) =>
        (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition;

    /// <summary>Finds the property with the given JSON name. Returns null if no such property is serialized or deserialized.</summary>
    public static JsonPropertyInfo? FindProperty(this JsonTypeInfo type, string name) =>
        type.Properties.FirstOrDefault(property => type.GetNameComparer().Equals(property.Name, name)
            && !property.IsExtensionData && (property.Get is not null || property.Set is not null));

    /// <summary>Returns the comparer for the type's JSON property names. Dictionary keys are always case-sensitive.</summary>
    public static StringComparer GetNameComparer(this JsonTypeInfo? type) =>
        type is { Kind: JsonTypeInfoKind.Object, Options.PropertyNameCaseInsensitive: true }
            ? StringComparer.OrdinalIgnoreCase
            : StringComparer.Ordinal;

    /// <summary>
    /// Returns the contract of the derived type that the value's type discriminator selects. Returns <paramref name="type"/> if there is no
    /// matching discriminator.
    /// </summary>
    public static JsonTypeInfo ResolveDerivedContract(this JsonTypeInfo type, JsonElement value)
    {
        if (type.PolymorphismOptions is not { } polymorphism || value.ValueKind != JsonValueKind.Object)
            return type;
        if (!value.TryGetProperty(polymorphism.TypeDiscriminatorPropertyName, out var name))
            return type;
        var match = polymorphism.DerivedTypes
            .FirstOrDefault(derived => FormattableString.Invariant($"{derived.TypeDiscriminator}") == name.ToString());
        return type.Options.FindContract(match.DerivedType) ?? type;
    }

    /// <summary>Whether the serializer can instantiate the type and, recursively, its deserialized properties and elements.</summary>
    public static bool IsDeserializable(this JsonTypeInfo type) => IsDeserializable(type, []);

    public static bool HasSameJson(this JsonTypeInfo type, object? first, object? second) =>
        JsonElement.DeepEquals(JsonSerializer.SerializeToElement(first, type), JsonSerializer.SerializeToElement(second, type));

    private static bool IsDeserializable(JsonTypeInfo? type, HashSet<Type> visitedTypes)
    {
        if (type is null || type.Kind == JsonTypeInfoKind.None || !visitedTypes.Add(type.Type))
            return true;
        if (type.PolymorphismOptions is { } polymorphicCases && type.Type.IsAbstract)
            return polymorphicCases.DerivedTypes.All(derived =>
                derived.TypeDiscriminator is not null && IsDeserializable(type.Options.FindContract(derived.DerivedType), visitedTypes));
        if (type.HasProperties())
        {
            // Without a parameterless constructor (CreateObject), each constructor parameter must be bound to a property.
            var boundParameterCount = type.Properties.Count(static property => property.AssociatedParameter is { IsMemberInitializer: false });
            bool HasUsableConstructor() => !type.Type.IsAbstract
                && type.ConstructorAttributeProvider is ConstructorInfo constructor && constructor.GetParameters().Length == boundParameterCount;
            if (type.CreateObject is null && !HasUsableConstructor())
                return false;
            return type.Properties.Where(property => property.Get is not null && type.IsDeserialized(property))
                .All(property => IsDeserializable(property.GetValueContract(), visitedTypes));
        }

        // The type is a collection or an F# option. Only a trial deserialization shows whether it can be instantiated.
        try
        {
            var emptyJson = type.Kind switch { JsonTypeInfoKind.Enumerable => "[]", JsonTypeInfoKind.Dictionary => "{}", _ => "null" };
            _ = JsonSerializer.Deserialize(emptyJson, type);
            return IsDeserializable(type.GetElementContract(), visitedTypes);
        }
        catch (NotSupportedException)
        {
            return false;
        }
    }
}
