using System.Collections;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Detects data loss in serialization by comparing a value with its deserialized copy (docs/guides/serialization.md#what-is-preserved).
/// It walks both object graphs together, comparing scalars by value or by their JSON, collections item by item, and objects member by
/// member. Each Compare method returns the first <see cref="Loss"/> that it finds, or null. For example, a property without a setter yields
/// "Order.Total would be read back with another value". A "contract" is a type's System.Text.Json metadata, or null for other serializers.
/// </summary>
/// <remarks><see cref="ComparedMembers"/> explains stored members, private fields and computed properties.</remarks>
internal sealed class RoundTripVerifier(AllowedLosses allowed)
{
    // Limits the recursion into members that have no contract. Members with a contract need no limit, because the serializer has already
    // traversed them successfully.
    private const int MaxDepthWithoutContract = 64;

    private static readonly ConditionalWeakTable<object, ComparedMembers> MemberCache = [];
    private static readonly Loss ChangedValueLoss = new(Path: "", "would be read back with another value", Fix: null);
    private static readonly Loss LostComparer = new(
        Path: "", "would be read back without its comparer, which changes its lookups or its order",
        "Make it a get-only property whose initializer sets the comparer, or normalize the keys and use the default comparer");

    private HashSet<object>? _visited;

    /// <summary>Throws if a value differs from its copy, which was deserialized from JSON with <paramref name="contract"/>.</summary>
    /// <exception cref="InvalidDataException">The copy differs.</exception>
    public static void Verify<T>(T value, T copy, JsonTypeInfo? contract, AllowedLosses allowed = AllowedLosses.None) =>
        ThrowIfLost<T>(new RoundTripVerifier(allowed).Compare(value, copy, contract, depth: 0));

    /// <summary>
    /// Throws if a value differs from its copy, which was produced by a non-JSON serializer. It is unknown which members that serializer
    /// omits on purpose. The members are therefore compared only if the copy has lost its derived type or serializes to different bytes
    /// than the original.
    /// </summary>
    /// <exception cref="InvalidDataException">The copy differs.</exception>
    public static void Verify<T>(T value, T copy, ReadOnlySpan<byte> bytes, Func<T, byte[]> encode, AllowedLosses allowed = AllowedLosses.None)
    {
        var hasLostDerivedType = copy is not (null or IEnumerable) && value is not null && value.GetType().IsSubclassOf(copy.GetType());
        // Different bytes count only if the serializer is deterministic, which encoding the original again shows.
        if (hasLostDerivedType || (!MatchesEncoding(copy, bytes, encode) && MatchesEncoding(value, bytes, encode)))
            Verify(value, copy, contract: null, allowed);
    }

    /// <summary>Throws if a copy that a non-JSON serializer has produced lacks a comparer, which its bytes cannot show.</summary>
    /// <exception cref="InvalidDataException">The copy lacks a comparer.</exception>
    public static void VerifyComparers<T>(T value, T copy) => ThrowIfLost<T>(new RoundTripVerifier(AllowedLosses.None).FindLostComparer(value, copy, depth: 0));

    private static void ThrowIfLost<T>(Loss? loss)
    {
        if (loss is not null)
            throw new InvalidDataException($"{typeof(T).Name.Split('`')[0]}{loss.Path} {loss.Effect}. {loss.Fix ?? "Use another type, or add a converter for it"}.");
    }

    private static bool HasItems(object? list) => list is ICollection collection ? collection.Count > 0 : list is IEnumerable items && items.Cast<object>().Any();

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
    private static bool AreEqualLists<T>(object value, object copy) =>
        value is IList<T> items && copy is IList<T> copies && items.SequenceEqual(copies);

    private static Loss? CompareJson(object value, object copy, JsonTypeInfo contract)
    {
        var isReadAsUntypedJson = contract.Type == typeof(object) && (copy is JsonElement or JsonNode);
        if (value.Equals(copy) || isReadAsUntypedJson || AreEqualLists<byte>(value, copy))
            return null;

        // Different strings have the same JSON if the serializer has replaced invalid UTF-16.
        const string SurrogateFix = "The text has a lone surrogate. Do not cut text inside a character";
        if (value is string)
            return contract.HasSameJson(value, copy) ? ChangedValueLoss with { Fix = SurrogateFix } : ChangedValueLoss;

        // Compare the JSON, because a converter may round values. Accept a difference if the converter's output is not deterministic.
        return contract.HasSameJson(value, copy) || !contract.HasSameJson(value, value) ? null : ChangedValueLoss;
    }

    private Loss? Compare(object? value, object? copy, JsonTypeInfo? contract, int depth)
    {
        if (ReferenceEquals(value, copy) || (value is IConvertible && value.Equals(copy)))
            return null;
        if (contract is null && depth > MaxDepthWithoutContract)
            return null;

        // Kind None means that a converter writes the whole value. Skip custom converters, which may trim or normalize values on purpose.
        if (contract is { Kind: JsonTypeInfoKind.None } && contract.HasCustomConverter())
            return null;
        if (value is null || copy is null)
            return IsNullExpected(value, copy, contract) ? null : ChangedValueLoss;
        if (contract is not null && IsJsonScalar(value, contract))
            return CompareJson(value, copy, contract);
        if (!TryVisit(value, contract))
            return null;

        var copyType = copy.GetType();
        var isJsonObject = contract is not null && contract.HasProperties();
        if (!isJsonObject && value is IEnumerable items and not string && copy is IEnumerable copies)
        {
            if (!allowed.HasFlag(AllowedLosses.Comparers) && CollectionComparers.IsLost(value, copy))
                return LostComparer;
            var itemLoss = CompareItems(items, copies, contract, depth);
            if (itemLoss is not null || value.GetType() != copyType)
                return itemLoss;
            // An application's collection class may have members besides its items.
            return CompareMembers(value, copy, GetComparedMembers(copyType, contract: null).StoredMembers, depth);
        }

        if (value.GetType() != copyType && !MayBeReadAsBaseType(value, copyType, contract))
            return DescribeTypeChange(value, copyType, contract);
        var copyContract = contract is null || contract.Type == copyType ? contract : contract.Options.FindContract(copyType);
        return CompareObjects(value, copy, copyContract, depth);
    }

    // Other differences do not count, because the serializer may omit members or reorder elements on purpose.
    private Loss? FindLostComparer(object? value, object? copy, int depth)
    {
        if (value is null or IEnumerator or IQueryable || copy is null || depth > MaxDepthWithoutContract
            || !CollectionComparers.MayOccurIn(value.GetType()) || !TryVisit(value, contract: null))
            return null;
        if (CollectionComparers.IsLost(value, copy))
            return LostComparer;
        if (value is IEnumerable && value.GetType() is { GenericTypeArguments: [_, ..] arguments } type && MemberStorage.IsFrameworkType(type)
            && !Array.Exists(arguments, CollectionComparers.MayOccurIn))
        {
            return null; // no element can have a comparer, and enumerating would box each one
        }

        IEnumerable<(string Path, object? Value, object? Copy)> parts = value is IEnumerable items && copy is IEnumerable copies
            ? items.Cast<object?>().Zip(copies.Cast<object?>(), static (item, copied) => ("[]", item, copied))
            : GetComparedMembers(copy.GetType(), contract: null).StoredMembers.Where(_ => copy.GetType().IsInstanceOfType(value))
                .Select(member => ($".{member.Name}", member.Getter(value), member.Getter(copy)));
        return parts.Select(part => FindLostComparer(part.Value, part.Copy, depth + 1) is { } loss ? loss with { Path = part.Path + loss.Path } : null)
            .FirstOrDefault(static loss => loss is not null);
    }

    /// <summary>Whether it is harmless that exactly one of the two objects is null.</summary>
    private bool IsNullExpected(object? value, object? copy, JsonTypeInfo? contract)
    {
        // Null and an object are equivalent if a converter writes the same JSON for both.
        if (contract is { Kind: JsonTypeInfoKind.None, Type.IsValueType: false })
            return contract.HasSameJson(value, copy);
        if (value is JsonElement { ValueKind: JsonValueKind.Null })
            return true;
        var writesCyclesAsNull = contract?.Options.ReferenceHandler == ReferenceHandler.IgnoreCycles;
        return writesCyclesAsNull && value is not null && _visited is not null && _visited.Contains(value);
    }

    private static bool IsJsonScalar(object value, JsonTypeInfo contract) =>
        !contract.HasProperties() && (contract.Kind == JsonTypeInfoKind.None || value is not IEnumerable);

    /// <summary>Breaks cycles by returning false for an object that was already visited. JSON without a reference handler has no cycles.</summary>
    private bool TryVisit(object value, JsonTypeInfo? contract)
    {
        if (contract is { Options.ReferenceHandler: null } || value is string or ValueType)
            return true;
        _visited ??= new(ReferenceEqualityComparer.Instance);
        return _visited.Add(value);
    }

    /// <summary>Proxies and framework subclasses add no data. The application can also configure a fallback to the base type.</summary>
    private static bool MayBeReadAsBaseType(object value, Type copyType, JsonTypeInfo? contract)
    {
        // Both enum values after FailSerialization fall back to a base type.
        var hasFallback = contract?.PolymorphismOptions is { UnknownDerivedTypeHandling: > JsonUnknownDerivedTypeHandling.FailSerialization };
        return copyType.IsInstanceOfType(value)
            && (value.GetType().Assembly.IsDynamic || MemberStorage.IsFrameworkType(value.GetType()) || hasFallback);
    }

    private static Loss? DescribeTypeChange(object value, Type copyType, JsonTypeInfo? contract)
    {
        if (contract is null && !copyType.IsInstanceOfType(value))
            return null; // for other serializers, only a change to a base type counts as a loss
        var name = value.GetType().GetDisplayName();
        var fix = contract is null
            ? "Declare the derived type to the serializer"
            : $"Add [JsonDerivedType(typeof({name}), \"{name}\")] to {contract.Type.GetDisplayName()}";
        return new Loss(Path: "", $"is of type {name}, but would be read back as {copyType.GetDisplayName()}", fix);
    }

    private static ComparedMembers GetComparedMembers(Type type, JsonTypeInfo? contract) =>
        MemberCache.GetOrAdd(contract ?? (object)type, static (key, type) => new ComparedMembers(type, key as JsonTypeInfo), type);

    /// <summary>Compares two objects that are not collections, and decides which kinds of members matter.</summary>
    private Loss? CompareObjects(object value, object copy, JsonTypeInfo? contract, int depth)
    {
        var members = GetComparedMembers(copy.GetType(), contract);
        foreach (var events in members.PendingEventLists)
        {
            if (!allowed.HasFlag(AllowedLosses.PendingEvents) && HasItems(events.Getter(value)) && !HasItems(events.Getter(copy)))
                return new($".{events.Name}", "has events, but would be read back empty", events.Fix);
        }

        // An opaque type, such as BigInteger, is compared as a unit. Equals is trusted for formattable types, such as numbers and dates.
        // Other types may only have reference equality, so their text must differ too.
        if (members.IsOpaque && !value.Equals(copy) && (value is IFormattable || value.ToString() != copy.ToString()))
        {
            return contract is null
                ? ChangedValueLoss
                : ChangedValueLoss with { Fix = $"Add a JsonConverter for {contract.Type.GetDisplayName()}, or use another type" };
        }

        var isStructWrittenAsEmpty = value is ValueType && contract is { Properties.Count: 0 };
        if (isStructWrittenAsEmpty && members.PrivateFields.Length == 0 && !value.Equals(copy))
            return ChangedValueLoss with { Fix = "Set IncludeFields in the JSON options, or use a type with public properties" };
        if (CompareMembers(value, copy, members.StoredMembers, depth) is { } loss)
            return loss;

        // The stored members are equal. Private fields may be mere caches, so their difference counts only if a computed property reveals
        // it, or if the type has no stored members.
        if (CompareMembers(value, copy, members.ComputedProperties, depth) is { } computedLoss)
        {
            if (members.PrivateFields.Length == 0 || CompareMembers(value, copy, members.PrivateFields, depth) is not null)
                return computedLoss;
        }

        return members.StoredMembers.Length == 0 ? CompareMembers(value, copy, members.PrivateFields, depth) : null;
    }

    private Loss? CompareMembers(object value, object copy, ComparedMembers.Member[] members, int depth)
    {
        foreach (var member in members)
        {
            var original = member.Getter(value);
            var isOmitted = member.ShouldSerialize is { } shouldSerialize && !shouldSerialize(value, original);
            if (isOmitted)
                continue;
            if (Compare(original, member.Getter(copy), member.Contract, depth + 1) is not { } loss)
                continue;

            // Ignore the difference if a second call on the original differs too, for example because the getter reads the clock.
            var isDeterministic = new RoundTripVerifier(allowed).Compare(original, member.Getter(value), member.Contract, depth + 1) is null;
            if (isDeterministic)
                return new Loss($".{member.Name}{loss.Path}", loss.Effect, loss.Fix ?? member.Fix);
        }

        return null;
    }

    private Loss? CompareItems(IEnumerable value, IEnumerable copy, JsonTypeInfo? contract, int depth)
    {
        // Skip lazy sequences such as LINQ queries. Enumerating them again would repeat side effects and may yield different elements.
        if (value is IEnumerator or IQueryable)
            return null;
        if (AreEqualLists<int>(value, copy) || AreEqualLists<long>(value, copy) || AreEqualLists<float>(value, copy)
            || AreEqualLists<double>(value, copy) || AreEqualLists<string>(value, copy) || AreEqualLists<byte>(value, copy))
            return null;
        var elementContract = contract?.GetElementContract();

        // Match the values of dictionaries by key. If that is impossible, fall back to their JSON.
        if (value is IDictionary entries && copy is IDictionary copiedEntries && entries.Count == copiedEntries.Count)
        {
            var keys = entries.Keys.Cast<object>();
            if (keys.All(copiedEntries.Contains))
                return CompareInOrder(keys.Select(key => entries[key]), keys.Select(key => copiedEntries[key]));
        }

        if (contract?.Kind == JsonTypeInfoKind.Dictionary)
            return CompareJson(value, copy, contract);
        var items = value.Cast<object?>();
        var copies = copy.Cast<object?>();
        if (CompareInOrder(items, copies) is not { } loss)
            return null;

        // The sequences differ, but perhaps only in order. Stacks and sets have no non-generic interface, so recognize them by name.
        if (copy.GetType().Name.Contains("Stack", StringComparison.Ordinal))
            return loss with { Fix = "A stack is read in reverse order. Use a list" };
        var isOrdered = copy is IList && !copy.GetType().Name.Contains("Set", StringComparison.Ordinal);
        if (isOrdered || items.Count() != copies.Count())
            return loss;

        // A deserialized set may enumerate its elements in a different order, so sort both sides by their JSON before comparing.
        if (elementContract is null)
            return null;
        return CompareInOrder(items.OrderBy(ToJson, StringComparer.Ordinal), copies.OrderBy(ToJson, StringComparer.Ordinal));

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
