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
/// refuses to load it.
/// </summary>
internal sealed class StateSchema
{
    private const string FormatName = "mosaik.net/typed-state/1";
    private const int MaxPaths = 10_000;

    private static readonly ConditionalWeakTable<JsonTypeInfo, StateSchema> Schemas = [];

    private readonly SortedSet<string> _storedPaths = new(StringComparer.Ordinal);
    private readonly HashSet<string> _ignoredPaths = [];

    private StateSchema(JsonTypeInfo contract)
    {
        AddChildren("State", contract, ancestors: []);
        var bytes = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(bytes))
        {
            writer.WriteStartArray();
            foreach (var text in _storedPaths.Prepend(FormatName))
                writer.WriteStringValue(text);
            writer.WriteEndArray();
        }

        Header = bytes.WrittenMemory;
    }

    /// <summary>The first chunk of a snapshot: a JSON array with the format's name and the paths.</summary>
    public ReadOnlyMemory<byte> Header { get; }

    /// <exception cref="InvalidDataException">The state contains a type that JSON cannot preserve, whatever its value.</exception>
    public static StateSchema Of(JsonTypeInfo contract) => Schemas.GetValue(contract, static contract => new(contract));

    /// <summary>Throws if the header is not that of a typed snapshot, or if one object has both lost and gained a property since.</summary>
    /// <exception cref="InvalidDataException">Loading the snapshot could lose data.</exception>
    public void CheckCanRead(ReadOnlySpan<byte> header)
    {
        if (ReadStrings(header) is not [FormatName, .. var savedPaths])
            throw new InvalidDataException("The snapshot is not a typed snapshot that this version of Mosaik can read. Run the release that saved it.");
        var addedPaths = _storedPaths.Except(savedPaths, StringComparer.Ordinal).ToLookup(GetParent, StringComparer.Ordinal);
        foreach (var removed in savedPaths.Where(path => !_storedPaths.Contains(path) && !_ignoredPaths.Contains(path)))
        {
            if (addedPaths[GetParent(removed)].FirstOrDefault() is not { } added)
                continue;
            throw new InvalidDataException(
                $"The snapshot has {JsonEncodedText.Encode(removed)}, but this release has {added} instead, which would start empty. Give a renamed "
                + "property its earlier name with [JsonPropertyName]. To discard the data, keep the earlier property and mark it with [JsonIgnore].");
        }
    }

    private static string GetParent(string path) => path[..(path.LastIndexOf('.') + 1)];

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
        var isPairOrTuple = contract.Type.IsAssignableTo(typeof(ITuple)) || contract.Type.Name.StartsWith("KeyValuePair", StringComparison.Ordinal);
        return contract.HasProperties() && !isPairOrTuple ? "Use another type, such as a sorted collection or a number, or add a JsonConverter" : null;
    }

    private void Add(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        _storedPaths.Add(path);
        if (_storedPaths.Count > MaxPaths)
            throw new InvalidDataException($"The state has more than {MaxPaths} nested properties. Refer to objects by their ids instead.");
        AddChildren(path, contract, ancestors);
    }

    private void AddChildren(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        if (contract is null || !ancestors.Add(contract.Type))
            return;
        if (FindFixForUnsupportedType(contract) is { } fix)
            throw new InvalidDataException($"{path} is of type {contract.Type.GetDisplayName()}, which JSON cannot preserve. {fix}.");
        if (contract.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary)
            Add(path + (contract.Kind == JsonTypeInfoKind.Dictionary ? ".{}" : ".[]"), contract.GetElementContract(), ancestors);
        foreach (var property in contract.Properties)
        {
            var isStored = contract.IsDeserialized(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo);
            if (isStored && !contract.IsIgnored(property) && !property.IsExtensionData)
                Add($"{path}.{property.Name}", property.GetValueContract(), ancestors);
            else if (contract.IsIgnored(property))
                _ignoredPaths.Add($"{path}.{property.Name}");
        }

        foreach (var derived in contract.PolymorphismOptions?.DerivedTypes ?? [])
            AddChildren(FormattableString.Invariant($"{path}({derived.TypeDiscriminator})"), contract.Options.FindContract(derived.DerivedType), ancestors);
        ancestors.Remove(contract.Type);
    }
}
