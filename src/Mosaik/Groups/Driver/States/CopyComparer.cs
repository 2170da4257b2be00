using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Finds a difference in how an object and its copy would behave. It is stricter than <see cref="RoundTripVerifier"/>, which compares stored
/// values: a state machine keeps running on its copy, so private fields, the comparers of collections and shared references matter too.
/// The order of a hash table does not.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Trimming removes only members that the application does not use.")]
internal sealed class CopyComparer(bool checksSharing)
{
    private const int MaxDepth = 256;

    private static readonly ConditionalWeakTable<Type, TypeFacts> FactsByType = [];
    private static readonly Difference OtherValue = new("", "has another value", "Expose it as a property, or mark it with [JsonInclude] or [JsonIgnore]");

    private static readonly Difference OtherDelegate =
        new("", "has lost its delegate", "Assign the delegate in the setter of State, and mark its field with [JsonIgnore]");

    private readonly Dictionary<object, object> _copiesByIdentity = new(ReferenceEqualityComparer.Instance);

    /// <param name="original">The original.</param>
    /// <param name="copy">The copy.</param>
    /// <param name="checksSharing">Whether an object with an identity that the original references twice must be one object in the copy too.</param>
    public static Difference? FindDifference(object? original, object? copy, bool checksSharing) =>
        new CopyComparer(checksSharing).Compare(original, copy, depth: 0);

    /// <summary>Returns the instance fields of a type, except for those of members that the application has marked as ignored.</summary>
    public static IEnumerable<FieldInfo> GetUnignoredFields(Type type)
    {
        var members = MemberStorage.GetMembers(type).ToArray();
        var ignoredFields = members
            .Where(static member => !MemberStorage.IsFrameworkType(member.DeclaringType) && MemberStorage.IsIgnored(member))
            .Where(static member => !MemberStorage.IsPendingEventList(member) || member.IsDefined(typeof(JsonIgnoreAttribute)))
            .Select(MemberStorage.FindBackingField).ToHashSet();
        return members.OfType<FieldInfo>().Where(field => !ignoredFields.Contains(field));
    }

    /// <summary>Like <see cref="GetUnignoredFields"/>, but only for the fields that the application's classes declare.</summary>
    public static FieldInfo[] GetStateFields(Type type) => [.. GetUnignoredFields(type).Where(static field => !MemberStorage.IsFrameworkType(field.DeclaringType))];

    /// <summary>Returns the name that the source code uses, which the compiler wraps in angle brackets for the fields that it generates.</summary>
    public static string GetMemberName(FieldInfo field) => field.Name.TrimStart('<').Split('>')[0];

    public static bool IsPairOrTuple(Type type) => type.IsAssignableTo(typeof(ITuple)) || type.Name.StartsWith("KeyValuePair", StringComparison.Ordinal);

    private static TypeFacts GetFacts(object value) => FactsByType.GetValue(value.GetType(), static type => new(type));

    private static bool AreEqualScalars(object original, object copy) => (original, copy) switch
    {
        (DateTimeOffset first, DateTimeOffset second) => first.EqualsExact(second),
        (DateTime first, DateTime second) => first == second && first.Kind == second.Kind,
        (ReadOnlyMemory<byte> first, ReadOnlyMemory<byte> second) => first.Span.SequenceEqual(second.Span),
        (Memory<byte> first, Memory<byte> second) => first.Span.SequenceEqual(second.Span),
        (JsonNode first, JsonNode second) => JsonNode.DeepEquals(first, second),
        (JsonElement { ValueKind: not JsonValueKind.Undefined } first, JsonElement second) => JsonElement.DeepEquals(first, second),
        _ => original.Equals(copy) || original is Lock || original.GetType() == typeof(object),
    };

    private static IEnumerable<MethodInfo> GetMethods(object? handlers) => (handlers as Delegate)?.GetInvocationList().Select(static one => one.Method) ?? [];

    private static bool HaveSameComparer(object original, object copy)
    {
        var (first, second) = (GetComparer(original), GetComparer(copy));
        return Equals(first, second) || (first?.GetType() == second?.GetType() && first is not StringComparer && HaveSameSettings(first, second));

        static bool HaveSameSettings(object? first, object? second) =>
            MemberStorage.IsFrameworkType(first?.GetType()) || FindDifference(first, second, checksSharing: false) is null;

        // For equality, the ordinal comparer is the default one.
        static object? GetComparer(object collection)
        {
            var comparer = GetFacts(collection).Comparer?.GetValue(collection);
            return comparer is EqualityComparer<string> && MemberStorage.IsFrameworkType(comparer.GetType()) ? StringComparer.Ordinal : comparer;
        }
    }

    private Difference? Compare(object? original, object? copy, int depth)
    {
        if (ReferenceEquals(original, copy))
            return null;
        if (original is Delegate || copy is Delegate)
            return GetMethods(original).SequenceEqual(GetMethods(copy)) ? null : OtherDelegate;
        if (original is null || copy is null || depth > MaxDepth)
            return OtherValue;
        var facts = GetFacts(original);
        if (facts.IsScalar)
            return AreEqualScalars(original, copy) ? null : OtherValue;
        if (facts.HasIdentity && original is not (Array { Length: 0 }) && !_copiesByIdentity.TryAdd(original, copy))
        {
            if (ReferenceEquals(_copiesByIdentity[original], copy))
                return null; // a cycle, or a reference that the serializer has preserved
            if (checksSharing)
            {
                return new("", "is a separate copy of an object that the state references twice",
                    "Keep the object in one place and refer to it by its id, or make it an immutable record");
            }
        }

        // An array or a lazy sequence that is declared as an interface is read as a list, which behaves the same. A set would not.
        var isSameType = original.GetType() == copy.GetType();
        if (!isSameType && (original is (not IEnumerable) or IDictionary || facts.IsSet || copy is not IList))
            return new("", $"is a {copy.GetType().GetDisplayName()} instead of a {original.GetType().GetDisplayName()}", "Declare it with its concrete type");
        if (isSameType && CompareFields(original, copy, facts.Fields, depth) is { } difference)
            return difference;
        return original is IEnumerable items && (facts.HasItems || !isSameType) ? CompareCollections(items, (IEnumerable)copy, depth) : null;
    }

    private Difference? CompareFields(object original, object copy, FieldInfo[] fields, int depth)
    {
        foreach (var field in fields)
        {
            if (Compare(field.GetValue(original), field.GetValue(copy), depth + 1) is { } difference)
                return difference with { Path = $".{GetMemberName(field)}{difference.Path}" };
        }

        return null;
    }

    private Difference? CompareCollections(IEnumerable original, IEnumerable copy, int depth)
    {
        if (original.GetType() == copy.GetType() && !HaveSameComparer(original, copy))
            return new("", "has another comparer", "Put the mutable collection into a class, as a get-only property whose initializer passes the comparer, or use keys that need none");
        var difference = (original, copy) switch
        {
            (byte[] first, byte[] second) => first.AsSpan().SequenceEqual(second) ? null : OtherValue,
            (IDictionary first, IDictionary second) when !GetFacts(first).IsOrdered => CompareByKey(first, second, depth),
            _ when GetFacts(original) is { IsSet: true, IsOrdered: false } => CompareSets([.. original.Cast<object?>()], [.. copy.Cast<object?>()], depth),
            _ => CompareInOrder(original.Cast<object?>(), copy.Cast<object?>(), depth),
        };
        return difference is null ? null : difference with { Path = $"[]{difference.Path}" };
    }

    private Difference? CompareByKey(IDictionary original, IDictionary copy, int depth)
    {
        if (original.Count != copy.Count)
            return OtherValue;
        foreach (DictionaryEntry entry in original)
        {
            if ((copy.Contains(entry.Key) ? Compare(entry.Value, copy[entry.Key], depth + 1) : OtherValue) is { } difference)
                return difference;
        }

        return null;
    }

    // Elements with value equality are matched through it. Others keep their order, because a set is read in the order in which it was written.
    private Difference? CompareSets(object?[] original, object?[] copy, int depth)
    {
        var copies = copy.ToHashSet();
        var matches = Array.ConvertAll(original, item => copies.TryGetValue(item, out var match) ? match : null);
        return CompareInOrder(original, original.Length == copy.Length && original.All(copies.Contains) ? matches : copy, depth);
    }

    private Difference? CompareInOrder(IEnumerable<object?> original, IEnumerable<object?> copy, int depth)
    {
        using var copies = copy.GetEnumerator();
        foreach (var item in original)
        {
            if ((copies.MoveNext() ? Compare(item, copies.Current, depth + 1) : OtherValue) is { } difference)
                return difference;
        }

        return copies.MoveNext() ? OtherValue : null;
    }

    /// <summary>Describes a difference. It may be logged, so it contains none of the object's data.</summary>
    internal sealed record Difference(string Path, string Effect, string Fix);

    private sealed class TypeFacts
    {
        public TypeFacts(Type type)
        {
            var isFramework = MemberStorage.IsFrameworkType(type);
            var isSequence = type.IsAssignableTo(typeof(IEnumerable)) && type != typeof(string) && !type.IsAssignableTo(typeof(JsonNode));
            var isTuple = isFramework && IsPairOrTuple(type);
            var isGenerated = type.Name.StartsWith('<'); // an iterator, an anonymous type, or the list behind a collection expression
            var interfaceNames = type.GetInterfaces().Select(static contract => contract.Name).ToHashSet(StringComparer.Ordinal);
            IsScalar = type.IsEnum || (isFramework && !isSequence && !isTuple);
            IsSet = interfaceNames.Contains(typeof(ISet<>).Name) || interfaceNames.Contains(typeof(IReadOnlySet<>).Name);
            IsOrdered = type.Name.Contains("Sorted", StringComparison.Ordinal) || type.Name.StartsWith("Ordered", StringComparison.Ordinal);

            // The items of an application's own collection are in its fields, unless it inherits them from a framework class.
            var frameworkBase = type;
            while (frameworkBase is not null && !MemberStorage.IsFrameworkType(frameworkBase))
                frameworkBase = frameworkBase.BaseType;
            HasItems = isSequence && (isGenerated || frameworkBase?.IsAssignableTo(typeof(IEnumerable)) == true);
            Comparer = HasItems ? CollectionComparers.FindProperty(type) : null;
            Fields = isTuple ? [.. MemberStorage.GetMembers(type).OfType<FieldInfo>()] : IsScalar || (isGenerated && isSequence) ? [] : GetStateFields(type);
            var isReadOnlyCollection = isGenerated || type.Namespace is "System.Collections.Immutable" or "System.Collections.Frozen"
                || type.Name.StartsWith("Empty", StringComparison.Ordinal);
            var hasReferenceEquality = !isFramework && !isSequence && type.GetMethod(nameof(Equals), [typeof(object)])?.DeclaringType == typeof(object);
            var isMutable = (HasItems && !isReadOnlyCollection) || Array.Exists(Fields, static field => !field.IsInitOnly);
            HasIdentity = !type.IsValueType && (isMutable || hasReferenceEquality);
        }

        public bool IsScalar { get; }

        public bool IsSet { get; }

        public bool IsOrdered { get; }

        public bool HasItems { get; }

        /// <summary>Whether two equal objects can be told apart, by changing one of them or by <c>Equals</c>.</summary>
        public bool HasIdentity { get; }

        public PropertyInfo? Comparer { get; }

        public FieldInfo[] Fields { get; }
    }
}
