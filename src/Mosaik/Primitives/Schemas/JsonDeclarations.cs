using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>Applies <see cref="FormerNameAttribute"/> and reads <see cref="IntendedChangeAttribute"/>.</summary>
internal static class JsonDeclarations
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> RenamingOptions = [];
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> Contracts = [];

    /// <summary>
    /// Returns the contract that stores renamed properties under their former names. A type without such properties keeps its contract,
    /// because a modified contract loses the generated serialization code.
    /// </summary>
    public static JsonTypeInfo WithFormerNames(this JsonTypeInfo type) => Contracts.GetValue(type, static original =>
        HasFormerNames(original.Options.FindContract(original.Type), [])
            ? RenamingOptions.GetValue(original.Options, CreateRenamingOptions).GetTypeInfo(original.Type)
            : original);

    /// <summary>Returns the JSON names of the properties whose change a type declares as intended, including removed properties.</summary>
    public static IEnumerable<string> GetIntendedChanges(this JsonTypeInfo type) =>
        type.Type.GetCustomAttributes<IntendedChangeAttribute>().SelectMany(change =>
            type.Properties.FirstOrDefault(property => (property.AttributeProvider as MemberInfo)?.Name == change.Property) is { } existing
                ? (string[])[existing.Name]
                : [change.Property, ToJsonName(type, change.Property)])
            .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal);

    /// <summary>Returns the JSON name that each renamed property in a type's values would have without its attribute, and the name that it has.</summary>
    public static IEnumerable<(string Name, string FormerName)> GetRenames(this JsonTypeInfo root) =>
        from type in root.GetReachableContracts()
        from property in type.Properties
        where FindFormerName(property) is not null
        let member = property.AttributeProvider as MemberInfo
        select (member?.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name ?? ToJsonName(type, member?.Name ?? property.Name), property.Name);

    /// <summary>Returns the contracts of a type, and of the types and subclasses that its values may contain.</summary>
    public static List<JsonTypeInfo> GetReachableContracts(this JsonTypeInfo root)
    {
        List<JsonTypeInfo> contracts = [];
        HashSet<Type> visitedTypes = [];
        Visit(root.Options.FindContract(root.Type));
        return contracts;

        void Visit(JsonTypeInfo? type)
        {
            if (type is null || !visitedTypes.Add(type.Type))
                return;
            contracts.Add(type);
            foreach (var property in type.Properties.Where(type.IsDeserialized))
                Visit(property.GetValueContract());
            Visit(type.GetElementContract());
            foreach (var derived in type.PolymorphismOptions?.DerivedTypes ?? [])
                Visit(type.Options.FindContract(derived.DerivedType));
        }
    }

    private static string ToJsonName(JsonTypeInfo type, string name) => type.Options.PropertyNamingPolicy?.ConvertName(name) ?? name;

    // On a positional record, an attribute without a target belongs to the constructor's parameter.
    private static string? FindFormerName(JsonPropertyInfo property) =>
        ((property.AttributeProvider as MemberInfo)?.GetCustomAttribute<FormerNameAttribute>()
            ?? (property.AssociatedParameter?.AttributeProvider as ParameterInfo)?.GetCustomAttribute<FormerNameAttribute>())?.Name;

    private static bool HasFormerNames(JsonTypeInfo? type, HashSet<Type> visitedTypes) => type is not null && visitedTypes.Add(type.Type)
        && (type.Properties.Any(property => (property.Get is not null || property.Set is not null)
                && (FindFormerName(property) is not null || HasFormerNames(property.GetValueContract(), visitedTypes)))
            || HasFormerNames(type.GetElementContract(), visitedTypes)
            || type.PolymorphismOptions?.DerivedTypes.Any(derived => HasFormerNames(type.Options.FindContract(derived.DerivedType), visitedTypes)) == true);

    private static JsonSerializerOptions CreateRenamingOptions(JsonSerializerOptions options)
    {
        var resolver = options.TypeInfoResolver?.WithAddedModifier(static type =>
        {
            foreach (var property in type.Properties)
            {
                if (FindFormerName(property) is { } name)
                    property.Name = ToJsonName(type, name);
            }
        });
        var renaming = new JsonSerializerOptions(options) { TypeInfoResolver = resolver };
        renaming.MakeReadOnly();
        return renaming;
    }
}
