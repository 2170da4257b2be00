using System.Collections;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Makes System.Text.Json deserialize properties and fields that store a value but have no public setter. By default, the serializer writes
/// such members but skips them when reading, which loses their values.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = MemberStorage.TrimmingJustification)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = MemberStorage.TrimmingJustification)]
internal static class JsonSetters
{
    /// <summary>
    /// Returns a copy of <paramref name="options"/> that also deserializes members without a public setter. The original options must be
    /// read-only.
    /// </summary>
    public static JsonSerializerOptions CreateReadOptions(JsonSerializerOptions options)
    {
        var readOptions = new JsonSerializerOptions(options) { TypeInfoResolver = options.TypeInfoResolver?.WithAddedModifier(type => AddSetters(type, options)) };
        readOptions.MakeReadOnly();
        return readOptions;
    }

    private static void AddSetters(JsonTypeInfo type, JsonSerializerOptions originalOptions)
    {
        // Skip types with an OnDeserialized callback. The callback presumably rebuilds these members, so restoring them too could duplicate
        // data.
        if (type.OnDeserialized is not null || type.Properties.All(type.IsDeserialized))
            return;

        // Track the backing fields that already have a setter, so that a field exposed by several properties is assigned only once.
        var assignedFields = type.Properties.Where(type.IsDeserialized).Select(static property => MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo)).ToHashSet();
        foreach (var property in type.Properties)
        {
            if (type.IsDeserialized(property) || type.IsIgnored(property) || property.IsExtensionData
                || property.AttributeProvider is not MemberInfo member || MemberStorage.IsFrameworkType(member.DeclaringType) || !MemberStorage.IsStored(member))
                continue;

            // Skip a member whose type cannot be deserialized. Trying to read it would make the whole object fail to deserialize.
            var contract = property.CustomConverter is null ? originalOptions.FindContract(property.PropertyType) : null;
            var field = MemberStorage.FindBackingField(member);
            if (contract?.IsDeserializable() == false || (field is not null && (!assignedFields.Add(field) || IsCollectionUsedByPublicSetter(field))))
                continue;
            if (field is not null && CreateSetter(field, property, contract) is { } setter)
                property.Set = setter;
            else if (member is PropertyInfo { CanWrite: true } writableProperty)
                property.Set = writableProperty.SetValue;
        }

        bool IsCollectionUsedByPublicSetter(FieldInfo field) => FindGenericInterface(field.FieldType, typeof(ICollection<>)) is not null && type.Properties.Any(other =>
            other is { Set: not null, AttributeProvider: PropertyInfo { SetMethod: { IsPublic: true } setter } } && MemberStorage.ReferencesMember(setter, field));
    }

    private static Action<object, object?>? CreateSetter(FieldInfo field, JsonPropertyInfo property, JsonTypeInfo? contract)
    {
        var (type, isAssignable) = (field.FieldType, property.PropertyType.IsAssignableTo(field.FieldType));

        // An opaque type, such as BigInteger, has no deserializable properties and is always read as an empty value. That empty value must
        // not overwrite the value that the constructor assigned.
        var isOpaque = contract is { PolymorphismOptions: null } && contract.HasProperties() && !contract.Properties.Any(inner =>
            contract.IsDeserialized(inner) || (!MemberStorage.IsFrameworkType(contract.Type) && MemberStorage.IsStored(inner.AttributeProvider as MemberInfo)));
        if (contract is null || (type.IsValueType && !isOpaque) || type == typeof(string))
            return isAssignable ? field.SetValue : null;
        var collectionInterface = FindGenericInterface(type, typeof(ICollection<>));
        if (!isAssignable && (collectionInterface is null || collectionInterface.GenericTypeArguments[0] != FindGenericInterface(property.PropertyType, typeof(IEnumerable<>))?.GenericTypeArguments[0]))
            return null;
        var (addMethod, isReadOnlyProperty) = (collectionInterface?.GetMethod(nameof(IList.Add)), collectionInterface?.GetProperty(nameof(IList.IsReadOnly)));
        var siblingCollections = MemberStorage.GetMembers(field.DeclaringType).OfType<FieldInfo>().Where(other => other != field && other.FieldType.IsAssignableTo(typeof(IEnumerable))).ToArray();
        return (owner, value) =>
        {
            // Prefer the instance that the constructor created over the deserialized instance. Replacing it would lose its comparer, event
            // subscribers and reference identity, none of which are in the JSON.
            var initialValue = field.GetValue(owner);
            if (field.IsInitOnly && value is IEnumerable items && IsEmptyAndMutable(initialValue))
                Fill(initialValue, items);
            else if (field.IsInitOnly && siblingCollections.Length > 0 && value is IEnumerable elements
                && FindBackingList(initialValue) is { } list && Array.Exists(siblingCollections, other => ReferenceEquals(other.GetValue(owner), list)))
                Refill(list, elements);
            else if (value is null)
                SetNull(owner, initialValue);
            else if (initialValue is null || !(isOpaque || IsUnchanged(owner, value)))
                field.SetValue(owner, value is IEnumerable view && !type.IsInstanceOfType(value) ? Copy(view) ?? initialValue : value);
        };

        // A getter such as _tags.AsReadOnly() throws if its field is null. The application cannot have written that null, so treat the
        // property as absent, which keeps the rest of the value readable.
        void SetNull(object owner, object? initialValue)
        {
            field.SetValue(owner, null);
            try
            {
                if (initialValue is not null)
                    _ = property.Get?.Invoke(owner);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                field.SetValue(owner, initialValue);
            }
        }

        bool IsUnchanged(object owner, object value)
        {
            try
            {
                return contract.HasSameJson(property.Get?.Invoke(owner), value);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return false; // the constructor's initial value may be a placeholder whose getters throw
            }
        }

        bool IsEmptyAndMutable(object? target) => addMethod is not null && target is IEnumerable items && isReadOnlyProperty?.GetValue(target) is false && !items.Cast<object>().Any();

        object? Fill(object? target, IEnumerable items)
        {
            foreach (var item in items)
                addMethod?.Invoke(target, [item]);
            return target;
        }

        object? Copy(IEnumerable view)
        {
            if (!type.IsArray || view is not ICollection items)
                return type.GetConstructor([])?.Invoke(null) is var target && IsEmptyAndMutable(target) ? Fill(target, view) : null;
            var array = Array.CreateInstanceFromArrayType(type, items.Count);
            items.CopyTo(array, 0);
            return array;
        }
    }

    /// <summary>
    /// Returns the mutable list behind a view that a constructor has created, as in <c>Lines = _lines.AsReadOnly()</c>. That list must be
    /// refilled in place, because a replacement view would not reflect later changes to <c>_lines</c>.
    /// </summary>
    private static IList? FindBackingList(object? view) =>
        view is IList { IsReadOnly: false, IsFixedSize: false } list ? list
        : view is ICollection wrapper && view.GetType() is { IsGenericType: true } type && type.GetGenericTypeDefinition() == typeof(ReadOnlyCollection<>)
            && wrapper is { SyncRoot: IList { IsReadOnly: false, IsFixedSize: false } backingList } ? backingList : null;

    private static void Refill(IList list, IEnumerable items)
    {
        list.Clear();
        foreach (var item in items)
            list.Add(item);
    }

    private static Type? FindGenericInterface(Type type, Type definition) =>
        type.GetInterfaces().Prepend(type).FirstOrDefault(candidate => candidate.IsGenericType && candidate.GetGenericTypeDefinition() == definition);
}
