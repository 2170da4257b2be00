using System.IO.Hashing;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Hashes the JSON of a typed state so that equal states have equal hashes. The hash ignores the order of dictionaries and sets, which
/// depends on a member's history and on its process, and computed properties, which may depend on anything. A value that a getter builds
/// is <i>projected</i>. Its lists may be copies of hash tables, so their order is ignored too.
/// </summary>
internal sealed class JsonStateHash
{
    private readonly Dictionary<JsonTypeInfo, Dictionary<ulong, (bool IsStored, bool IsProjected, JsonTypeInfo? Contract)>> _properties = [];
    private readonly Dictionary<Type, bool> _isOrdered = [];

    /// <summary>Returns null if references are preserved, because their ids and positions then depend on the order of hash tables.</summary>
    public static ulong? Compute(ReadOnlyMemory<byte> json, JsonTypeInfo contract, bool isProjected)
    {
        if (contract.Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles)
            return null;
        using var document = JsonDocument.Parse(json, new JsonDocumentOptions { MaxDepth = contract.Options.MaxDepth });
        return new JsonStateHash().Hash(document.RootElement, contract, isProjected);
    }

    private static ulong Combine(ulong first, ulong second) => XxHash3.HashToUInt64(MemoryMarshal.AsBytes([first, second]));

    private static ulong HashName(JsonProperty property) => JsonMarshal.GetRawUtf8PropertyName(property) is var name && name.Contains((byte)'\\')
        ? HashText(property.Name)
        : XxHash3.HashToUInt64(name);

    private static ulong HashText(string? text) => XxHash3.HashToUInt64(System.Text.Encoding.UTF8.GetBytes(text ?? ""));

    // A null contract means that a custom converter has written the value, whose arrays may then be sets.
    private ulong Hash(JsonElement value, JsonTypeInfo? contract, bool isProjected) => value.ValueKind switch
    {
        JsonValueKind.Object => HashObject(value, contract?.ResolveDerivedContract(value), isProjected),
        JsonValueKind.Array => HashArray(value, contract, isProjected),
        JsonValueKind.String => JsonMarshal.GetRawUtf8Value(value)[1..^1] is var text && text.Contains((byte)'\\')
            ? HashText(value.GetString())
            : XxHash3.HashToUInt64(text),
        _ => XxHash3.HashToUInt64(JsonMarshal.GetRawUtf8Value(value)),
    };

    private ulong HashObject(JsonElement value, JsonTypeInfo? contract, bool isProjected)
    {
        var properties = contract?.HasProperties() == true ? GetProperties(contract) : null;
        var unknown = (IsStored: true, IsProjected: false, Contract: contract?.Kind == JsonTypeInfoKind.Dictionary ? contract.GetElementContract() : null);
        var isOrdered = !isProjected && contract is { Kind: JsonTypeInfoKind.Dictionary } && IsOrdered(contract.Type);
        var sum = 0UL;
        foreach (var property in value.EnumerateObject())
        {
            var name = HashName(property);
            var (isStored, isValueProjected, valueContract) = properties?.GetValueOrDefault(name, unknown) ?? unknown;
            if (isStored)
                sum = (isOrdered ? Combine(sum, 0) : sum) + Combine(name, Hash(property.Value, valueContract, isProjected || isValueProjected));
        }

        return sum;
    }

    private ulong HashArray(JsonElement value, JsonTypeInfo? contract, bool isProjected)
    {
        var isOrdered = !isProjected && contract is { Kind: JsonTypeInfoKind.Enumerable } && IsOrdered(contract.Type);
        var elementContract = contract?.GetElementContract();
        var hash = 1UL;
        foreach (var element in value.EnumerateArray())
        {
            var elementHash = Hash(element, elementContract, isProjected);
            hash = isOrdered ? Combine(hash, elementHash) : hash + Combine(0, elementHash);
        }

        return hash;
    }

    private bool IsProjected(JsonPropertyInfo property) => MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo) is not { } field
        || (IsOrdered(property.PropertyType) && !IsOrdered(field.FieldType));

    // Other types, and interfaces such as ICollection<T>, may be hash sets.
    private bool IsOrdered(Type type)
    {
        if (!_isOrdered.TryGetValue(type, out var isOrdered))
        {
            _isOrdered[type] = isOrdered = type.IsAssignableTo(typeof(System.Collections.IList))
                || type.Name.Contains("List`", StringComparison.Ordinal) || type.Name.Contains("Queue`", StringComparison.Ordinal);
        }

        return isOrdered;
    }

    private Dictionary<ulong, (bool IsStored, bool IsProjected, JsonTypeInfo? Contract)> GetProperties(JsonTypeInfo contract)
    {
        if (_properties.TryGetValue(contract, out var properties))
            return properties;
        _properties[contract] = properties = [];
        foreach (var property in contract.Properties)
            properties[HashText(property.Name)] = (StateSchema.IsStored(contract, property), IsProjected(property), property.GetValueContract());
        return properties;
    }
}
