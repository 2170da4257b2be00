using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Selects the members of a type that <see cref="RoundTrip"/> compares: the serialized or public ones, unless they are ignored or computed.
/// </summary>
internal sealed class ComparedMembers
{
    private const string Omit = "or exclude it with [JsonIgnore]";
    private const string Include = "Give the member a public setter, or make the serializer include or ignore it";

    /// <param name="type">The type.</param>
    /// <param name="contract">Its JSON contract; null for a serializer that does not reveal one.</param>
    public ComparedMembers(Type type, JsonTypeInfo? contract)
    {
        var (isFramework, isCollection) = (MemberStorage.IsFramework(type), type.IsAssignableTo(typeof(IEnumerable)));
        IsOpaque = type.IsEnum || type == typeof(string) || (isFramework && !type.IsGenericType && !isCollection);
        var all = IsOpaque ? [] : MemberStorage.MembersOf(type).Where(member => !isCollection || !MemberStorage.IsFramework(member.DeclaringType)).ToArray();
        var publicMembers = Array.FindAll(all, static member => member is FieldInfo { IsPublic: true } or PropertyInfo { GetMethod.IsPublic: true });
        var stored = publicMembers.Where(static member => !MemberStorage.IsIgnored(member) && MemberStorage.IsStored(member));
        if (isCollection)
        {
            // Other properties, such as a capacity, describe how the elements are held.
            Stored = [.. stored.Where(static member => member is not PropertyInfo property || MemberStorage.IsAutomatic(property))
                .Select(static member => Of(member, $"Only the elements of a collection are serialized. Move the member to a type that contains the collection, {Omit}"))];
            return;
        }

        var properties = contract?.Properties ?? [];
        var coveredFields = publicMembers.Concat(all.Where(MemberStorage.IsIgnored)).Concat(properties.Select(static property => property.AttributeProvider as MemberInfo))
            .Select(MemberStorage.FieldOf).OfType<FieldInfo>().Select(static field => (field.DeclaringType, field.Name)).ToHashSet();
        Hidden = [.. all.OfType<FieldInfo>()
            .Where(field => !isFramework && !coveredFields.Contains((field.DeclaringType, field.Name)) && !field.FieldType.IsAssignableTo(typeof(Delegate)))
            .Select(static field => Of(field, $"Expose the field as a property, mark it with [JsonInclude], {Omit}"))];
        if (contract is null)
        {
            // Only scalar computed properties are compared, because others could return new objects indefinitely.
            var scalars = publicMembers.Where(static member => member is PropertyInfo property && Type.GetTypeCode(property.PropertyType) != TypeCode.Object && !MemberStorage.IsIgnored(member));
            Stored = [.. stored.Where(static member => member is PropertyInfo { CanWrite: true } || !MemberStorage.IsIgnored(MemberStorage.FieldOf(member) ?? member))
                .Select(static member => Of(member, Include))];
            Computed = Hidden.Length == 0 ? [] : [.. scalars.Except(stored).Where(member => !ReadsIgnoredMember(member)).Select(static member => Of(member, Include))];
            return;
        }

        var written = properties.Where(property => !contract.Ignores(property) && !property.IsExtensionData)
            .ToLookup(property => contract.Reads(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo));
        var omitted = stored.Where(member => member is FieldInfo && !contract.Options.IncludeFields && !properties.Any(property => NameOf(property) == member.Name));
        Stored =
        [
            .. written[true].Select(property => Of(property, contract.Reads(property))),
            .. omitted.Select(static field => Of(field, $"Set IncludeFields in the JSON options, mark the field with [JsonInclude], {Omit}")),
        ];

        // Private fields are invisible under Native AOT, so any getter may expose one. Skip types with ignored members, which it may expose
        // instead.
        if (Hidden.Length > 0 || (!RuntimeFeature.IsDynamicCodeSupported && !properties.Any(contract.Ignores)))
            Computed = [.. written[false].Where(property => !ReadsIgnoredMember(property.AttributeProvider)).Select(static property => Of(property, isRead: false))];

        // A property that reads an ignored member is expected to differ in the copy.
        bool ReadsIgnoredMember(ICustomAttributeProvider? member) => Array.Exists(all, other =>
            MemberStorage.IsIgnored(other) && MemberStorage.IsStored(other) && MemberStorage.Uses((member as PropertyInfo)?.GetMethod, other));
    }

    /// <summary>Whether values are compared as a whole.</summary>
    public bool IsOpaque { get; }

    public Member[] Stored { get; }

    /// <summary>The private fields that no member returns. They may be caches, so a difference alone proves no loss.</summary>
    public Member[] Hidden { get; } = [];

    /// <summary>The computed properties that may depend on hidden fields.</summary>
    public Member[] Computed { get; } = [];

    private static string NameOf(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

    private static Member Of(MemberInfo member, string fix) => new(member.Name, owner =>
    {
        try
        {
            return member is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)member).GetValue(owner);
        }
        catch (TargetInvocationException error)
        {
            return error.InnerException?.GetType(); // a getter that the serializer never calls may throw, and must then do so on both objects
        }
    }, null, fix);

    private static Member Of(JsonPropertyInfo property, bool isRead)
    {
        var get = property.Get!; // a property without a getter is ignored
        if (!isRead)
        {
            return new(NameOf(property), owner => Evaluate(get, owner), property.Contract(),
                $"Give the member a public set or init accessor and a type that can be deserialized, {Omit}");
        }

        // A converter or a filter on a property is the application's decision about what to keep.
        return new(NameOf(property), property.CustomConverter is null ? get : static _ => null, property.Contract(),
            $"Make the constructor and the setter keep the value, write it even if it is null or the default, {Omit}")
        {
            Filter = property.IgnoreCondition() is null ? property.ShouldSerialize : null,
        };
    }

    private static object? Evaluate(Func<object, object?> get, object owner)
    {
        try
        {
            return get(owner) is var value && value is IEnumerator and IEnumerable query ? query.Cast<object>().ToList() : value;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // the getter may need a member that the copy lacks, which the comparison reports unless that member is ignored
        }
    }

    /// <summary>A compared member. <c>Fix</c> is the advice to show if its value is lost.</summary>
    internal sealed record Member(string Name, Func<object, object?> Get, JsonTypeInfo? Contract, string Fix)
    {
        public Func<object, object?, bool>? Filter { get; init; }
    }
}
