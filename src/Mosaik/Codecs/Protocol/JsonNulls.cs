using System.Collections;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Finds null in a member that C# declares as not nullable. The search examines the decoded value instead of the JSON, because only the
/// application's constructors and initializers decide what an absent or null property becomes.
/// </summary>
internal static class JsonNulls
{
    /// <summary>Returns the path of the first such member, as in ".Lines[2].Name", or null.</summary>
    public static string? Find(object? value, JsonTypeInfo? type, HashSet<object>? visited = null)
    {
        if (value is null || type is null or { Kind: JsonTypeInfoKind.None } || !(visited ??= new(ReferenceEqualityComparer.Instance)).Add(value))
            return null;
        if (type.PolymorphismOptions is not null)
            type = type.Options.FindContract(value.GetType()) ?? type;
        foreach (var property in type.Properties)
        {
            if (property is not { Get: { } get, IsExtensionData: false } || !type.IsDeserialized(property))
                continue;
            var member = get(value);
            if ((member is null && property is { IsGetNullable: false, IsSetNullable: false } ? "" : Find(member, property.GetValueContract(), visited)) is { } path)
                return $".{property.Name}{path}";
        }

        if (type.GetElementContract() is not { Kind: not JsonTypeInfoKind.None } elementType || ((value as IDictionary)?.Values ?? value as IEnumerable) is not { } elements)
            return null;
        return elements.Cast<object?>().Select((element, i) => Find(element, elementType, visited) is { } path ? FormattableString.Invariant($"[{i}]{path}") : null)
            .FirstOrDefault(static path => path is not null);
    }
}
