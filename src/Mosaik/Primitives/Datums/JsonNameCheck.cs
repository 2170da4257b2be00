using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>Recognizes JSON that was written with another naming policy. The serializer would silently read such JSON as default values.</summary>
internal static class JsonNameCheck
{
    /// <summary>Whether any object has only unknown properties, or spells the name of a missing property differently.</summary>
    public static bool HasForeignNames(ReadOnlySpan<byte> json, JsonTypeInfo? contract)
    {
        var reader = new Utf8JsonReader(json);
        using var document = JsonDocument.ParseValue(ref reader);
        return HasForeignNames(document.RootElement, contract);
    }

    /// <summary>Whether two naming policies could have derived the names from one property.</summary>
    public static bool DifferOnlyInSpelling(string first, string second) =>
        StringComparer.OrdinalIgnoreCase.Equals(RemoveSeparators(first), RemoveSeparators(second));

    private static bool HasForeignNames(JsonElement value, JsonTypeInfo? contract) => (value.ValueKind, contract) switch
    {
        (JsonValueKind.Array, { Kind: JsonTypeInfoKind.Enumerable }) =>
            value.EnumerateArray().Any(element => HasForeignNames(element, contract.GetElementContract())),
        (JsonValueKind.Object, { Kind: JsonTypeInfoKind.Dictionary }) =>
            value.EnumerateObject().Any(entry => HasForeignNames(entry.Value, contract.GetElementContract())),
        (JsonValueKind.Object, not null) when contract.HasProperties() => HasForeignProperties(value, contract),
        _ => false,
    };

    private static bool HasForeignProperties(JsonElement value, JsonTypeInfo declaredContract)
    {
        var properties = declaredContract.ResolveDerivedContract(value).Properties;
        var knownCount = 0;
        foreach (var property in properties)
        {
            if (value.TryGetProperty(property.Name, out var propertyValue))
            {
                knownCount++;
                if (HasForeignNames(propertyValue, property.GetValueContract()))
                    return true;
            }
            else if (value.EnumerateObject().Any(other => DifferOnlyInSpelling(other.Name, property.Name)))
            {
                return true;
            }
        }

        return knownCount == 0 && value.GetPropertyCount() > 0 && properties.Count > 0
            && declaredContract.PolymorphismOptions is null && !properties.Any(static property => property.IsExtensionData);
    }

    private static string RemoveSeparators(string name) => string.Concat(name.Split('_', '-'));
}
