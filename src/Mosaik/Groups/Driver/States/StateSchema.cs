using System.Buffers;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// The paths of all properties in a typed state, such as <c>State.Accounts.{}.Balance</c>. JSON gives a renamed property its default, which
/// for a state means that its data is gone. A snapshot therefore carries the schema, and a release that seems to have renamed a property
/// refuses to load it. The schema also has the numbers of enum members, such as <c>enum State.Status Paid=1</c>.
/// </summary>
internal sealed class StateSchema
{
    private const string FormatName = "mosaik.net/typed-state/1", EnumPrefix = "enum ";
    private const int MaxPaths = 10_000;

    private static readonly ConditionalWeakTable<JsonTypeInfo, StateSchema> Schemas = [];

    private readonly SortedSet<string> _storedPaths = new(StringComparer.Ordinal);
    private readonly HashSet<string> _ignoredPaths = [], _pathsWithoutDefault = [];
    private readonly SortedDictionary<string, string> _enumNumbers = new(StringComparer.Ordinal);

    private StateSchema(JsonTypeInfo contract)
    {
        AddChildren("State", contract, ancestors: []);
        var bytes = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(bytes))
        {
            writer.WriteStartArray();
            foreach (var text in _storedPaths.Prepend(FormatName).Concat(_enumNumbers.Select(static member => $"{member.Key}={member.Value}")))
                writer.WriteStringValue(text);
            writer.WriteEndArray();
        }

        Header = bytes.WrittenMemory;
    }

    /// <summary>The first chunk of a snapshot: a JSON array with the format's name and the paths.</summary>
    public ReadOnlyMemory<byte> Header { get; }

    /// <exception cref="InvalidDataException">The state contains a type that JSON cannot preserve, whatever its value.</exception>
    public static StateSchema Of(JsonTypeInfo contract) => Schemas.GetValue(contract, static contract => new(contract));

    /// <summary>Whether a property is part of the state, as opposed to computed or ignored.</summary>
    public static bool IsStored(JsonTypeInfo contract, JsonPropertyInfo property) => !contract.IsIgnored(property) && !property.IsExtensionData
        && (contract.IsDeserialized(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo));

    /// <summary>Throws if the header is not that of a typed snapshot, or if its type differs from this one in a way that JSON would hide.</summary>
    /// <exception cref="InvalidDataException">Loading the snapshot could lose or change data.</exception>
    public void CheckCanRead(ReadOnlySpan<byte> header)
    {
        if (ReadStrings(header) is not [FormatName, .. var lines])
            throw new InvalidDataException("The snapshot is not a typed snapshot that this version of Mosaik can read. Run the release that saved it.");
        var linesByIsEnum = lines.ToLookup(static line => line.StartsWith(EnumPrefix, StringComparison.Ordinal));
        foreach (var line in linesByIsEnum[true])
        {
            var member = line[..Math.Max(0, line.LastIndexOf('='))];
            if (_enumNumbers.TryGetValue(member, out var number) && line != $"{member}={number}")
                throw new InvalidDataException($"This release has renumbered the {member} to {number}. Give the members their earlier numbers.");
        }

        var savedPaths = linesByIsEnum[false].ToHashSet(StringComparer.Ordinal);
        var addedPaths = _storedPaths.Where(path => !savedPaths.Contains(path)).ToList();
        foreach (var removed in linesByIsEnum[false].Where(path => !_storedPaths.Contains(path) && !_ignoredPaths.Contains(path) && HasOwner(path, _storedPaths)))
        {
            var isProperty = GetName(removed) is not ("{}" or "[]");
            if (addedPaths.Find(path => GetParent(path) == GetParent(removed) || (isProperty && GetName(path) == GetName(removed))) is not { } added)
                continue;
            throw new InvalidDataException(
                $"The snapshot has {JsonEncodedText.Encode(removed)}, but this release has {added} instead, which would start empty. Move the property back, or "
                + "give it its earlier name with [JsonPropertyName]. To discard the data, keep the earlier property and mark it with [JsonIgnore].");
        }

        if (addedPaths.Find(path => _pathsWithoutDefault.Contains(path) && HasOwner(path, savedPaths)) is { } parameter)
        {
            throw new InvalidDataException(
                $"The snapshot lacks {parameter}, which would be null. Give the constructor parameter a default, or use a property with an initializer.");
        }
    }

    private static string GetParent(string path) => path[..Math.Max(0, path.LastIndexOf('.'))];

    private static string GetName(string path) => path[(path.LastIndexOf('.') + 1)..];

    // Whether the object that has a property is part of a schema. A subclass, such as State.Shape(circle), is known only by its properties.
    private static bool HasOwner(string path, IReadOnlySet<string> paths) =>
        GetParent(path) is var owner && (owner == "State" || paths.Contains(owner) || paths.Any(other => GetParent(other) == owner));

    private static string[]? ReadStrings(ReadOnlySpan<byte> header)
    {
        try
        {
            return [.. JsonElement.Parse(header).EnumerateArray().Take(MaxPaths + 1).Select(static item => item.GetString() ?? "")];
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null; // the caller reports it
        }
    }

    private static string? FindFixForUnsupportedType(JsonTypeInfo contract)
    {
        if (contract.Kind == JsonTypeInfoKind.None)
            return contract.Type == typeof(object) && !contract.HasCustomConverter() ? "Declare its actual type" : null;
        if (contract.Options.FindContract(contract.KeyType) is { Kind: not JsonTypeInfoKind.None })
            return "Use a string, number, Guid or enum as the key, or add a JsonConverter for the key that implements WriteAsPropertyName";
        if (!MemberStorage.IsFrameworkType(contract.Type))
            return null;
        if (contract.Type.Name.Contains("Stack", StringComparison.Ordinal))
            return "Use a list, because a stack is read in reverse order";
        var isPairOrTuple = CopyComparer.IsPairOrTuple(contract.Type);
        return contract.HasProperties() && !isPairOrTuple ? "Use another type, such as a sorted collection or a number, or add a JsonConverter" : null;
    }

    private void Add(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        _storedPaths.Add(path);
        AddChildren(path, contract, ancestors);
        if (_storedPaths.Count + _enumNumbers.Count > MaxPaths)
            throw new InvalidDataException($"The state has more than {MaxPaths} nested properties and enum members. Refer to objects by their ids instead.");
    }

    private void AddEnumMembers(string path, JsonTypeInfo contract)
    {
        foreach (var name in Enum.GetNames(contract.Type))
        {
            if (JsonSerializer.SerializeToElement(Enum.Parse(contract.Type, name), contract) is { ValueKind: JsonValueKind.Number } number)
                _enumNumbers[$"{EnumPrefix}{path} {name}"] = number.GetRawText();
        }
    }

    private void AddChildren(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        if (contract is null || !ancestors.Add(contract.Type))
            return;
        if (FindFixForUnsupportedType(contract) is { } fix)
            throw new InvalidDataException($"{path} is of type {contract.Type.GetDisplayName()}, which JSON cannot preserve. {fix}.");
        if (contract.Type.IsEnum)
            AddEnumMembers(path, contract);
        if (contract.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary)
            Add(path + (contract.Kind == JsonTypeInfoKind.Dictionary ? ".{}" : ".[]"), contract.GetElementContract(), ancestors);
        foreach (var property in contract.Properties)
        {
            if (IsStored(contract, property))
                Add($"{path}.{property.Name}", property.GetValueContract(), ancestors);
            else if (contract.IsIgnored(property))
                _ignoredPaths.Add($"{path}.{property.Name}");
            if (property.AssociatedParameter is { ParameterType.IsValueType: false, IsNullable: false, HasDefaultValue: false })
                _pathsWithoutDefault.Add($"{path}.{property.Name}");
        }

        foreach (var derived in contract.PolymorphismOptions?.DerivedTypes ?? [])
            AddChildren(FormattableString.Invariant($"{path}({derived.TypeDiscriminator})"), contract.Options.FindContract(derived.DerivedType), ancestors);
        ancestors.Remove(contract.Type);
    }
}
