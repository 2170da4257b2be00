using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Selects the properties and fields that <see cref="RoundTripVerifier"/> compares between an object and its deserialized copy, in order to detect
/// data loss. Serialized and public members that store a value are compared, unless the application has marked them as ignored.
/// </summary>
/// <remarks>
/// For example, in <c>class Cart { int _cents; public string Owner { get; set; } public int Euros => _cents / 100; }</c>, Owner is a stored
/// member, _cents is a private field, and Euros is a computed property. A difference in Euros reveals that _cents was lost. A framework type is
/// a type in a System namespace.
/// </remarks>
internal sealed class ComparedMembers
{
    private const string IgnoreFix = "or exclude it with [JsonIgnore]";
    private const string IncludeFix = "Give the member a public setter, or make the serializer include or ignore it";
    private const string CollectionFix =
        $"Only the elements of a collection are serialized. Move the member to a type that contains the collection, {IgnoreFix}";
    private const string EventFix = "To store the value without its events, add [JsonIgnore] to the property. To store the events, give the property another name";
    private const string PrivateFieldFix = $"Expose the field as a property, mark it with [JsonInclude], {IgnoreFix}";
    private const string PublicFieldFix = $"Set IncludeFields in the JSON options, mark the field with [JsonInclude], {IgnoreFix}";

    /// <param name="type">The type.</param>
    /// <param name="contract">The type's System.Text.Json metadata, or null if another serializer is used.</param>
    public ComparedMembers(Type type, JsonTypeInfo? contract)
    {
        var isFramework = MemberStorage.IsFrameworkType(type);
        var isCollection = type.IsAssignableTo(typeof(IEnumerable));
        var isFrameworkScalar = isFramework && !type.IsGenericType && !isCollection;
        IsOpaque = type.IsEnum || type == typeof(string) || isFrameworkScalar;
        var allMembers = IsOpaque ? [] : MemberStorage.GetMembers(type).ToArray();
        if (isCollection)
        {
            // The elements are compared separately. Select only the fields and auto-properties that the application's class adds, because
            // other properties, such as Capacity, are implementation details.
            var addedMembers = allMembers.Where(static member => !MemberStorage.IsFrameworkType(member.DeclaringType) && IsPublicStored(member))
                .Where(static member => member is not PropertyInfo property || MemberStorage.IsAutoProperty(property));
            StoredMembers = CreateMembers(addedMembers, CollectionFix);
            return;
        }

        var eventLists = contract?.Properties.Where(property => property.Get is not null && !contract.IsDeserialized(property))
            .Select(static property => property.AttributeProvider).OfType<MemberInfo>() ?? allMembers.Where(IsPublic);
        PendingEventLists = CreateMembers(eventLists.Where(static member => MemberStorage.IsPendingEventList(member) && !MemberStorage.HasIgnoreAttribute(member)), EventFix);
        var unexposedFields = FindUnexposedFields(allMembers, contract);
        PrivateFields = isFramework ? [] : CreateMembers(unexposedFields, PrivateFieldFix);
        (StoredMembers, ComputedProperties) = contract is null ? SelectByReflection(allMembers) : SelectByContract(allMembers, contract);
    }

    /// <summary>Whether values of the type are compared as a unit instead of member by member.</summary>
    public bool IsOpaque { get; }

    /// <summary>The public or serialized members that hold a value: fields, and properties with a setter or a backing field.</summary>
    public Member[] StoredMembers { get; }

    /// <summary>
    /// The private fields that no property exposes directly. Such a field may be a cache, so a difference alone does not prove data loss.
    /// </summary>
    public Member[] PrivateFields { get; } = [];

    /// <summary>The computed properties that may depend on private fields.</summary>
    public Member[] ComputedProperties { get; } = [];

    /// <summary>The lists of domain events that are not restored because of their name. They must be empty, because no attribute excludes them.</summary>
    public Member[] PendingEventLists { get; } = [];

    private static IEnumerable<FieldInfo> FindUnexposedFields(MemberInfo[] allMembers, JsonTypeInfo? contract)
    {
        var serializedMembers = contract?.Properties.Select(static property => property.AttributeProvider as MemberInfo) ?? [];
        var exposedOrIgnoredFields = serializedMembers.Concat(allMembers.Where(static member => IsPublic(member) || MemberStorage.IsIgnored(member)))
            .Select(MemberStorage.FindBackingField).OfType<FieldInfo>()
            .Select(static field => (field.DeclaringType, field.Name)).ToHashSet();
        return allMembers.OfType<FieldInfo>()
            .Where(field => !exposedOrIgnoredFields.Contains((field.DeclaringType, field.Name)) && !field.FieldType.IsAssignableTo(typeof(Delegate)));
    }

    private (Member[] Stored, Member[] Computed) SelectByReflection(MemberInfo[] allMembers)
    {
        // Ignoring the backing field of a read-only property also ignores the property.
        var stored = allMembers.Where(IsPublicStored).Where(static member =>
            member is PropertyInfo { CanWrite: true } || !MemberStorage.IsIgnored(MemberStorage.FindBackingField(member) ?? member));

        // Compare computed properties only if they are scalars. An object-valued property could return a new object on every call,
        // which would make the comparison recurse indefinitely.
        var computed = allMembers.OfType<PropertyInfo>()
            .Where(static property => IsPublic(property) && Type.GetTypeCode(property.PropertyType) != TypeCode.Object)
            .Where(property => !MemberStorage.IsIgnored(property) && !MemberStorage.IsStored(property) && !ReadsIgnoredMember(property, allMembers));
        return (CreateMembers(stored, IncludeFix), PrivateFields.Length == 0 ? [] : CreateMembers(computed, IncludeFix));
    }

    private (Member[] Stored, Member[] Computed) SelectByContract(MemberInfo[] allMembers, JsonTypeInfo contract)
    {
        var properties = contract.Properties;
        var propertiesByIsStored = properties.Where(property => !contract.IsIgnored(property) && !property.IsExtensionData)
            .ToLookup(property => contract.IsDeserialized(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo));
        var omittedFields = allMembers.Where(IsPublicStored).OfType<FieldInfo>()
            .Where(field => !contract.Options.IncludeFields && !properties.Any(property => GetMemberName(property) == field.Name));
        Member[] stored =
        [
            .. propertiesByIsStored[true].Select(property => CreateMember(property, contract.IsDeserialized(property))),
            .. CreateMembers(omittedFields, PublicFieldFix),
        ];

        // Compare computed properties only if they may expose a private field. Native AOT cannot list private fields, so assume that some
        // exist. Do not assume that for a type with ignored members, because its computed properties may differ legitimately.
        var mayHavePrivateFields = PrivateFields.Length > 0 || (!RuntimeFeature.IsDynamicCodeSupported && !properties.Any(contract.IsIgnored));
        if (!mayHavePrivateFields)
            return (stored, []);
        var computed = propertiesByIsStored[false].Where(property => !ReadsIgnoredMember(property.AttributeProvider as PropertyInfo, allMembers));
        return (stored, [.. computed.Select(static property => CreateMember(property, isDeserialized: false))]);
    }

    private static bool IsPublic(MemberInfo member) => member is FieldInfo { IsPublic: true } or PropertyInfo { GetMethod.IsPublic: true };

    private static bool IsPublicStored(MemberInfo member) => IsPublic(member) && !MemberStorage.IsIgnored(member) && MemberStorage.IsStored(member);

    // A property that reads an ignored member is expected to differ in the copy.
    private static bool ReadsIgnoredMember(PropertyInfo? property, MemberInfo[] allMembers) => Array.Exists(allMembers, other =>
        MemberStorage.IsIgnored(other) && MemberStorage.IsStored(other) && MemberStorage.ReferencesMember(property?.GetMethod, other));

    private static string GetMemberName(JsonPropertyInfo property) => (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

    private static Member[] CreateMembers(IEnumerable<MemberInfo> members, string fix) =>
        [.. members.Select(member => new Member(member.Name, owner => ReadValue(member, owner), Contract: null, fix))];

    private static object? ReadValue(MemberInfo member, object owner)
    {
        try
        {
            return member is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)member).GetValue(owner);
        }
        catch (TargetInvocationException error)
        {
            return error.InnerException?.GetType(); // a getter may throw, provided that it throws the same exception type for the copy
        }
    }

    private static Member CreateMember(JsonPropertyInfo property, bool isDeserialized)
    {
        var getter = property.Get!; // a property without a getter is ignored
        if (!isDeserialized)
        {
            return new(GetMemberName(property), owner => InvokeGetter(getter, owner), property.GetValueContract(),
                $"Give the member a public set or init accessor and a type that can be deserialized, {IgnoreFix}");
        }

        // A custom converter may omit data on purpose, so read null from both objects, which makes them equal.
        return new(GetMemberName(property), property.CustomConverter is null ? getter : static _ => null, property.GetValueContract(),
            $"Make the constructor and the setter keep the value, write it even if it is null or the default, {IgnoreFix}")
        {
            // The application's own filter also omits data on purpose. A [JsonIgnore] condition, such as WhenWritingNull, must not lose data.
            ShouldSerialize = property.GetIgnoreCondition() is null ? property.ShouldSerialize : null,
        };
    }

    private static object? InvokeGetter(Func<object, object?> getter, object owner)
    {
        try
        {
            // Run an iterator or LINQ query now, so that its exceptions are caught too.
            var value = getter(owner);
            return value is IEnumerator and IEnumerable lazySequence ? lazySequence.Cast<object>().ToList() : value;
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
