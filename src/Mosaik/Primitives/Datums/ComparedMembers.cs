using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Selects the properties and fields that <see cref="RoundTripVerifier"/> compares between an object and its deserialized copy, in order to detect
/// data loss. Serialized and public members that store a value are compared, unless the application has marked them as ignored.
/// </summary>
internal sealed class ComparedMembers
{
    private const string IgnoreAdvice = "or exclude it with [JsonIgnore]";
    private const string IncludeAdvice = "Give the member a public setter, or make the serializer include or ignore it";

    /// <param name="type">The type.</param>
    /// <param name="contract">The type's System.Text.Json metadata, or null if another serializer is used.</param>
    public ComparedMembers(Type type, JsonTypeInfo? contract)
    {
        var (isFramework, isCollection) = (MemberStorage.IsFrameworkType(type), type.IsAssignableTo(typeof(IEnumerable)));
        IsOpaque = type.IsEnum || type == typeof(string) || (isFramework && !type.IsGenericType && !isCollection);
        var allMembers = IsOpaque ? [] : MemberStorage.GetMembers(type).Where(member => !isCollection || !MemberStorage.IsFrameworkType(member.DeclaringType)).ToArray();
        var publicMembers = Array.FindAll(allMembers, static member => member is FieldInfo { IsPublic: true } or PropertyInfo { GetMethod.IsPublic: true });
        var storedMembers = publicMembers.Where(static member => !MemberStorage.IsIgnored(member) && MemberStorage.IsStored(member));
        if (isCollection)
        {
            // For a collection, compare only fields and auto-properties. Other properties, such as Capacity, are implementation details.
            StoredMembers = [.. storedMembers.Where(static member => member is not PropertyInfo property || MemberStorage.IsAutoProperty(property))
                .Select(static member => CreateMember(member, $"Only the elements of a collection are serialized. Move the member to a type that contains the collection, {IgnoreAdvice}"))];
            return;
        }

        var properties = contract?.Properties ?? [];
        var exposedOrIgnoredFields = publicMembers.Concat(allMembers.Where(MemberStorage.IsIgnored)).Concat(properties.Select(static property => property.AttributeProvider as MemberInfo))
            .Select(MemberStorage.FindBackingField).OfType<FieldInfo>().Select(static field => (field.DeclaringType, field.Name)).ToHashSet();
        PrivateFields = [.. allMembers.OfType<FieldInfo>()
            .Where(field => !isFramework && !exposedOrIgnoredFields.Contains((field.DeclaringType, field.Name)) && !field.FieldType.IsAssignableTo(typeof(Delegate)))
            .Select(static field => CreateMember(field, $"Expose the field as a property, mark it with [JsonInclude], {IgnoreAdvice}"))];
        if (contract is null)
        {
            // Compare computed properties only if they are scalars. An object-valued property could return a new object on every call,
            // which would make the comparison recurse indefinitely.
            var scalars = publicMembers.Where(static member => member is PropertyInfo property && Type.GetTypeCode(property.PropertyType) != TypeCode.Object && !MemberStorage.IsIgnored(member));
            StoredMembers = [.. storedMembers.Where(static member => member is PropertyInfo { CanWrite: true } || !MemberStorage.IsIgnored(MemberStorage.FindBackingField(member) ?? member))
                .Select(static member => CreateMember(member, IncludeAdvice))];
            ComputedProperties = PrivateFields.Length == 0 ? [] : [.. scalars.Except(storedMembers).Where(member => !ReadsIgnoredMember(member)).Select(static member => CreateMember(member, IncludeAdvice))];
            return;
        }

        var propertiesByIsStored = properties.Where(property => !contract.IsIgnored(property) && !property.IsExtensionData)
            .ToLookup(property => contract.IsDeserialized(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo));
        var omittedFields = storedMembers.Where(member => member is FieldInfo && !contract.Options.IncludeFields && !properties.Any(property => GetMemberName(property) == member.Name));
        StoredMembers =
        [
            .. propertiesByIsStored[true].Select(property => CreateMember(property, contract.IsDeserialized(property))),
            .. omittedFields.Select(static field => CreateMember(field, $"Set IncludeFields in the JSON options, mark the field with [JsonInclude], {IgnoreAdvice}")),
        ];

        // Compare computed properties if they may expose a private field. Under Native AOT, private fields cannot be inspected, so assume
        // that they exist. The exception is a type with ignored members, because its computed properties may depend on those members and
        // differ legitimately.
        if (PrivateFields.Length > 0 || (!RuntimeFeature.IsDynamicCodeSupported && !properties.Any(contract.IsIgnored)))
            ComputedProperties = [.. propertiesByIsStored[false].Where(property => !ReadsIgnoredMember(property.AttributeProvider)).Select(static property => CreateMember(property, isDeserialized: false))];

        // A property that reads an ignored member is expected to differ in the copy.
        bool ReadsIgnoredMember(ICustomAttributeProvider? member) => Array.Exists(allMembers, other =>
            MemberStorage.IsIgnored(other) && MemberStorage.IsStored(other) && MemberStorage.ReferencesMember((member as PropertyInfo)?.GetMethod, other));
    }

    /// <summary>Whether values of the type are compared as a unit instead of member by member.</summary>
    public bool IsOpaque { get; }

    public Member[] StoredMembers { get; }

    /// <summary>
    /// The private fields that no property exposes directly. Such a field may be a cache, so a difference alone does not prove data loss.
    /// </summary>
    public Member[] PrivateFields { get; } = [];

    /// <summary>The computed properties that may depend on private fields.</summary>
    public Member[] ComputedProperties { get; } = [];

    private static string GetMemberName(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

    private static Member CreateMember(MemberInfo member, string fix) => new(member.Name, owner =>
    {
        try
        {
            return member is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)member).GetValue(owner);
        }
        catch (TargetInvocationException error)
        {
            return error.InnerException?.GetType(); // a getter may throw, provided that it throws the same exception type for the copy
        }
    }, null, fix);

    private static Member CreateMember(JsonPropertyInfo property, bool isDeserialized)
    {
        var getter = property.Get!; // a property without a getter is ignored
        if (!isDeserialized)
        {
            return new(GetMemberName(property), owner => InvokeGetter(getter, owner), property.GetValueContract(),
                $"Give the member a public set or init accessor and a type that can be deserialized, {IgnoreAdvice}");
        }

        // If the property has a custom converter or a ShouldSerialize filter, the application omits data on purpose. Do not report that as
        // a loss.
        return new(GetMemberName(property), property.CustomConverter is null ? getter : static _ => null, property.GetValueContract(),
            $"Make the constructor and the setter keep the value, write it even if it is null or the default, {IgnoreAdvice}")
        {
            ShouldSerialize = property.GetIgnoreCondition() is null ? property.ShouldSerialize : null,
        };
    }

    private static object? InvokeGetter(Func<object, object?> getter, object owner)
    {
        try
        {
            return getter(owner) is var value && value is IEnumerator and IEnumerable lazySequence ? lazySequence.Cast<object>().ToList() : value;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // the getter may depend on a lost or ignored member; a lost member is reported separately
        }
    }

    /// <summary>A compared member. <c>Fix</c> is the advice to show if its value is lost.</summary>
    internal sealed record Member(string Name, Func<object, object?> Getter, JsonTypeInfo? Contract, string Fix)
    {
        public Func<object, object?, bool>? ShouldSerialize { get; init; }
    }
}
