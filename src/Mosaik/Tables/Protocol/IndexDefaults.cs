using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Finds the value that the application reads for an indexed member if the JSON lacks a property, by deserializing objects without it.
/// </summary>
/// <remarks>
/// The default is part of the index's id, so a default such as the current time would build another index at every start. A doubtful default
/// is therefore omitted. That is safe, because a row that needs the default is then reported instead of being indexed under a wrong key.
/// </remarks>
internal static class IndexDefaults
{
    /// <summary>Returns the JSON of the default, or no bytes unless all concrete classes have the same constant default.</summary>
    public static byte[] Find(IndexMemberBinding binding, int depth, (JsonTypeInfo Owner, JsonPropertyInfo Property)[] cases)
    {
        // A populated object gets its defaults from its parent's initializer, which the probes do not run.
        var isPopulated = binding.Path.Take(depth).Any(static parent => JsonObjectCreationHandling.Populate == (parent.ObjectCreationHandling
            ?? parent.Options.FindContract(parent.DeclaringType)?.PreferredPropertyObjectCreationHandling ?? parent.Options.PreferredObjectCreationHandling));
        var defaults = cases.Select(entry => IndexTypes.Probe(() => Find(binding, depth, entry.Owner, entry.Property))).Distinct(StringComparer.Ordinal);
        return !isPopulated && defaults.ToArray() is [{ } json] ? Encoding.UTF8.GetBytes(json) : [];
    }

    private static string? Find(IndexMemberBinding binding, int depth, JsonTypeInfo owner, JsonPropertyInfo property)
    {
        if (property.IsRequired)
            return null;

        // Different values in the other properties reveal a default that depends on them, and satisfy most constructors that validate.
        var contract = JsonDefaults.GetLenientContract(owner);
        string[] probes = ["{}", "{}", CreateSample(owner, property, isFirst: true), CreateSample(owner, property, isFirst: false)];
        var leaves = probes.Select(probe => IndexTypes.Probe(() => JsonSerializer.Deserialize(probe, contract))).OfType<object>()
            .Select(value => binding.GetLeaf(value, depth)).ToList();
        if (leaves.Count < 2)
        {
            var condition = property.GetIgnoreCondition() ?? owner.Options.DefaultIgnoreCondition;
            if (property.AssociatedParameter is null && condition == JsonIgnoreCondition.Never)
                return null;
            leaves.Add(binding.GetLeaf(property.AssociatedParameter?.DefaultValue ?? IndexTypes.CreateZero(property.PropertyType), depth + 1));
        }

        // A string literal is always the same object, unlike a computed string such as the machine's name.
        var isComputedString = leaves[0] is string && !ReferenceEquals(leaves[0], leaves[1 % leaves.Count]);
        return leaves.Select(leaf => Encoding.UTF8.GetString(binding.Serialize(leaf))).Distinct(StringComparer.Ordinal).ToArray() is [var json]
            && !isComputedString && !MayBeClockReading(binding.Member.Type, leaves[0], json) ? json : null;
    }

    // A coarse clock, such as today's date or the Unix time in seconds, has the same value in all probes.
    private static bool MayBeClockReading(IndexType type, object? leaf, string json) => leaf is not null && type switch
    {
        IndexType.Timestamp => json.AsSpan(1) is not (['0', '0', '0', '1', ..] or ['9', '9', '9', '9', ..]),
        IndexType.Integer or IndexType.Decimal or IndexType.Scalar => json.TrimStart('"', '0').TakeWhile(char.IsAsciiDigit).Count() >= 10
            && leaf is not (int.MaxValue or uint.MaxValue or long.MaxValue or ulong.MaxValue or decimal.MaxValue),
        _ => false,
    };

    private static string CreateSample(JsonTypeInfo owner, JsonPropertyInfo missing, bool isFirst)
    {
        var properties = owner.Properties.Where(other => other != missing && other.CustomConverter is null)
            .Select(other => IndexTypes.FindSampleJson(other.PropertyType, isFirst) is { } json ? $"\"{JsonEncodedText.Encode(other.Name)}\":{json}" : null);
        return $"{{{string.Join(',', properties.OfType<string>())}}}";
    }
}
