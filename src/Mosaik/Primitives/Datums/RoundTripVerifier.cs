using System.Collections;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Detects data loss in serialization by comparing a value with its deserialized copy (docs/guides/serialization.md#what-is-preserved). A "contract" is a
/// type's System.Text.Json metadata. It is null for other serializers.
/// </summary>
internal sealed class RoundTripVerifier
{
    // Limits the recursion into members that have no contract. Members with a contract need no limit, because the serializer has already
    // traversed them successfully.
    private const int MaxDepthWithoutContract = 64;

    private static readonly ConditionalWeakTable<object, ComparedMembers> MemberCache = [];
    private static readonly Loss ChangedValueLoss = new("", "would be read back with another value", null);

    private HashSet<object>? _visited;

    /// <summary>Throws if a value differs from its copy, which was deserialized from JSON with <paramref name="contract"/>.</summary>
    /// <exception cref="InvalidDataException">The copy differs.</exception>
    public static void Verify<T>(T value, T copy, JsonTypeInfo? contract)
    {
        if (new RoundTripVerifier().Compare(value, copy, contract, 0) is { } loss)
            throw new InvalidDataException($"{typeof(T).Name.Split('`')[0]}{loss.Path} {loss.Effect}. {loss.Fix ?? "Use another type, or add a converter for it"}.");
    }

    /// <summary>
    /// Throws if a value differs from its copy, which was produced by a non-JSON serializer. It is unknown which members that serializer
    /// omits on purpose. The members are therefore compared only if the copy has lost its derived type or serializes to different bytes
    /// than the original.
    /// </summary>
    /// <exception cref="InvalidDataException">The copy differs.</exception>
    public static void Verify<T>(T value, T copy, ReadOnlySpan<byte> bytes, Func<T, byte[]> encode)
    {
        if ((copy is not (null or IEnumerable) && value?.GetType().IsSubclassOf(copy.GetType()) == true) || (!MatchesEncoding(copy, bytes, encode) && MatchesEncoding(value, bytes, encode)))
            Verify(value, copy, contract: null);
    }

    private static bool MatchesEncoding<T>(T value, ReadOnlySpan<byte> bytes, Func<T, byte[]> encode)
    {
        try
        {
            return bytes.SequenceEqual(encode(value));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // a getter may throw because an ignored member is unset, so fall back to comparing the members
        }
    }

    /// <summary>Compares lists of the most common scalars without boxing them.</summary>
    private static bool AreEqualLists<T>(object value, object copy) => value is IList<T> items && copy is IList<T> copies && items.SequenceEqual(copies);

    private static Loss? CompareJson(object value, object copy, JsonTypeInfo contract)
    {
        if (value.Equals(copy) || (contract.Type == typeof(object) && copy is JsonElement or JsonNode) || AreEqualLists<byte>(value, copy))
            return null;
        if (value is string)
            return contract.HasSameJson(value, copy) ? ChangedValueLoss with { Fix = "The text has a lone surrogate. Do not cut text inside a character" } : ChangedValueLoss;

        // Compare the JSON, because a converter may round values. Accept a difference if the converter's output is not deterministic.
        return contract.HasSameJson(value, copy) || !contract.HasSameJson(value, value) ? null : ChangedValueLoss;
    }

    private Loss? Compare(object? value, object? copy, JsonTypeInfo? contract, int depth)
    {
        if (ReferenceEquals(value, copy) || (value is IConvertible && value.Equals(copy)) || (contract is null && depth > MaxDepthWithoutContract))
            return null;

        // Do not check types with a custom converter, which may trim or normalize values on purpose.
        if (contract is { Kind: JsonTypeInfoKind.None } && contract.HasCustomConverter())
            return null;
        if (value is null || copy is null)
        {
            var isNullExpected = contract is { Kind: JsonTypeInfoKind.None, Type.IsValueType: false } ? contract.HasSameJson(value, copy)
                : value is JsonElement { ValueKind: JsonValueKind.Null } || (value is not null && contract?.Options.ReferenceHandler == ReferenceHandler.IgnoreCycles && _visited?.Contains(value) == true);
            return isNullExpected ? null : ChangedValueLoss;
        }

        if (contract is not null && !contract.HasProperties() && (contract.Kind == JsonTypeInfoKind.None || value is not IEnumerable))
            return CompareJson(value, copy, contract);
        if (contract is not { Options.ReferenceHandler: null } && value is not (string or ValueType) && !(_visited ??= new(ReferenceEqualityComparer.Instance)).Add(value))
            return null;
        var type = copy.GetType();
        if (value is IEnumerable items and not string && copy is IEnumerable copies && contract?.HasProperties() != true)
            return CompareItems(items, copies, contract, depth) ?? (value.GetType() == type ? Compare(value, copy, GetComparedMembers(type, null).StoredMembers, depth) : null);
        if (value.GetType() != type && !(type.IsInstanceOfType(value) && (value.GetType().Assembly.IsDynamic || MemberStorage.IsFrameworkType(value.GetType()) // proxies and framework subclasses add no data
            || contract?.PolymorphismOptions?.UnknownDerivedTypeHandling > JsonUnknownDerivedTypeHandling.FailSerialization)))
        {
            var name = value.GetType().GetDisplayName();
            return contract is null && !type.IsInstanceOfType(value) ? null : new Loss("", $"is of type {name}, but would be read back as {type.GetDisplayName()}",
                contract is null ? "Declare the derived type to the serializer" : $"Add [JsonDerivedType(typeof({name}), \"{name}\")] to {contract.Type.GetDisplayName()}");
        }

        return CompareObjects(value, copy, contract is null || contract.Type == type ? contract : contract.Options.FindContract(type), depth);
    }

    private static ComparedMembers GetComparedMembers(Type type, JsonTypeInfo? contract) =>
        MemberCache.GetOrAdd(contract ?? (object)type, static (key, type) => new ComparedMembers(type, key as JsonTypeInfo), type);

    private Loss? CompareObjects(object value, object copy, JsonTypeInfo? contract, int depth)
    {
        var members = GetComparedMembers(copy.GetType(), contract);
        if (members.IsOpaque && !value.Equals(copy) && (value is IFormattable || value.ToString() != copy.ToString()))
            return contract is null ? ChangedValueLoss : ChangedValueLoss with { Fix = $"Add a JsonConverter for {contract.Type.GetDisplayName()}, or use another type" };
        if (value is ValueType && contract is { Properties.Count: 0 } && members.PrivateFields.Length == 0 && !value.Equals(copy))
            return ChangedValueLoss with { Fix = "Set IncludeFields in the JSON options, or use a type with public properties" };
        if (Compare(value, copy, members.StoredMembers, depth) is { } loss)
            return loss;
        // A private field may be a cache, so its difference alone proves no loss. A computed property must differ too.
        if (Compare(value, copy, members.ComputedProperties, depth) is { } computedLoss && (members.PrivateFields.Length == 0 || Compare(value, copy, members.PrivateFields, depth) is not null))
            return computedLoss;
        return members.StoredMembers.Length == 0 ? Compare(value, copy, members.PrivateFields, depth) : null;
    }

    private Loss? Compare(object value, object copy, ComparedMembers.Member[] members, int depth)
    {
        foreach (var member in members)
        {
            // Ignore a difference if the getter is not deterministic, for example because it reads the clock. A second call on the original
            // detects that.
            var original = member.Getter(value);
            if (member.ShouldSerialize?.Invoke(value, original) != false && Compare(original, member.Getter(copy), member.Contract, depth + 1) is { } loss
                && new RoundTripVerifier().Compare(original, member.Getter(value), member.Contract, depth + 1) is null)
                return new Loss($".{member.Name}{loss.Path}", loss.Effect, loss.Fix ?? member.Fix);
        }

        return null;
    }

    private Loss? CompareItems(IEnumerable value, IEnumerable copy, JsonTypeInfo? contract, int depth)
    {
        // Skip lazy sequences such as LINQ queries. Enumerating them again would repeat their side effects and may yield different
        // elements.
        if (value is IEnumerator or IQueryable)
            return null;
        if (AreEqualLists<int>(value, copy) || AreEqualLists<long>(value, copy) || AreEqualLists<float>(value, copy) || AreEqualLists<double>(value, copy) || AreEqualLists<string>(value, copy))
            return null;
        var elementContract = contract?.GetElementContract();
        if (value is IDictionary entries && copy is IDictionary copiedEntries && entries.Count == copiedEntries.Count && entries.Keys.Cast<object>().All(copiedEntries.Contains))
            return CompareInOrder(entries.Keys.Cast<object>().Select(key => entries[key]), entries.Keys.Cast<object>().Select(key => copiedEntries[key]));
        if (contract?.Kind == JsonTypeInfoKind.Dictionary)
            return CompareJson(value, copy, contract);
        var (items, copies) = (value.Cast<object?>(), copy.Cast<object?>());
        if (CompareInOrder(items, copies) is not { } loss)
            return null;
        if (copy.GetType().Name.Contains("Stack", StringComparison.Ordinal))
            return loss with { Fix = "A stack is read in reverse order. Use a list" };
        if ((copy is IList && !copy.GetType().Name.Contains("Set", StringComparison.Ordinal)) || items.Count() != copies.Count())
            return loss;

        // A deserialized set may enumerate its elements in a different order, so sort both sides by their JSON before comparing.
        return elementContract is null ? null : CompareInOrder(items.OrderBy(ToJson, StringComparer.Ordinal), copies.OrderBy(ToJson, StringComparer.Ordinal));

        string ToJson(object? item) => item is null ? "" : JsonSerializer.Serialize(item, elementContract);

        Loss? CompareInOrder(IEnumerable<object?> original, IEnumerable<object?> copiedItems)
        {
            using var copyEnumerator = copiedItems.GetEnumerator();
            foreach (var item in original)
            {
                if (!copyEnumerator.MoveNext())
                    return ChangedValueLoss;
                if (Compare(item, copyEnumerator.Current, elementContract, depth + 1) is { } itemLoss)
                    return itemLoss with { Path = $"[]{itemLoss.Path}" };
            }

            return copyEnumerator.MoveNext() ? ChangedValueLoss : null;
        }
    }

    /// <summary>Describes a difference. It may be logged, so it contains none of the value's data.</summary>
    private sealed record Loss(string Path, string Effect, string? Fix);
}
