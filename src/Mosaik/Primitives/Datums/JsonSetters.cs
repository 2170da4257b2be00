using System.Collections;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Makes System.Text.Json deserialize properties and fields that store a value but have no public setter. By default, the serializer writes
/// such members but skips them when reading, which loses their values. This class adds a setter that writes to the backing field. For
/// example, the setter for the read-only view <c>Lines => _lines.AsReadOnly()</c> adds the deserialized items to <c>_lines</c>.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = MemberStorage.TrimmingJustification)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = MemberStorage.TrimmingJustification)]
internal static class JsonSetters
{
    /// <summary>Returns a copy of <paramref name="options"/> with the added setters. The original options must be read-only.</summary>
    public static JsonSerializerOptions CreateReadOptions(JsonSerializerOptions options)
    {
        var resolver = options.TypeInfoResolver?.WithAddedModifier(type => AddSetters(type, options));
        var readOptions = new JsonSerializerOptions(options) { TypeInfoResolver = resolver };
        readOptions.MakeReadOnly();
        return readOptions;
    }

    private static void AddSetters(JsonTypeInfo type, JsonSerializerOptions originalOptions)
    {
        // An OnDeserialized callback presumably rebuilds these members, so restoring them too could duplicate data.
        if (type.OnDeserialized is not null || type.Properties.All(type.IsDeserialized))
            return;

        // Track the backing fields that already have a setter, so that a field exposed by several properties is assigned only once.
        var assignedFields = type.Properties.Where(type.IsDeserialized)
            .Select(static property => MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo)).ToHashSet();
        foreach (var property in type.Properties)
        {
            if (type.IsDeserialized(property) || type.IsIgnored(property) || property.IsExtensionData)
                continue;
            var member = property.AttributeProvider as MemberInfo;
            if (member is null || MemberStorage.IsFrameworkType(member.DeclaringType) || !MemberStorage.IsStored(member))
                continue;

            // Skip a member whose type cannot be deserialized. Trying to read it would make the whole object fail to deserialize.
            // A property with its own converter has no contract to check.
            var contract = property.CustomConverter is null ? originalOptions.FindContract(property.PropertyType) : null;
            var field = MemberStorage.FindBackingField(member);
            if (contract is not null && !contract.IsDeserializable())
                continue;
            if (field is not null && (!assignedFields.Add(field) || IsCollectionUsedByPublicSetter(field)))
                continue;
            if (field is not null && CreateSetter(field, property, contract) is { } setter)
                property.Set = setter;
            else if (member is PropertyInfo { CanWrite: true } writableProperty)
                property.Set = writableProperty.SetValue;
        }

        // If another property's public setter uses this collection, that setter presumably fills it already.
        bool IsCollectionUsedByPublicSetter(FieldInfo field) => FindGenericInterface(field.FieldType, typeof(ICollection<>)) is not null
            && type.Properties.Any(other => other is { Set: not null, AttributeProvider: PropertyInfo { SetMethod: { IsPublic: true } setter } }
                && MemberStorage.ReferencesMember(setter, field));
    }

    /// <summary>Returns a setter that stores a property's value in its backing field, or null if the field cannot hold that value.</summary>
    private static Action<object, object?>? CreateSetter(FieldInfo field, JsonPropertyInfo property, JsonTypeInfo? contract)
    {
        // Assign directly if the value is a struct or a string, or if its structure is unknown (it has no contract).
        var fieldType = field.FieldType;
        var isAssignable = property.PropertyType.IsAssignableTo(fieldType);
        var losesAllData = contract is not null && LosesAllData(contract);
        var isPlainValue = (fieldType.IsValueType && !losesAllData) || fieldType == typeof(string);
        if (contract is null || isPlainValue)
            return isAssignable ? field.SetValue : null;

        // A value of another type can still be copied item by item, for example from IReadOnlyList<T> into List<T>.
        var collectionInterface = FindGenericInterface(fieldType, typeof(ICollection<>));
        if (!isAssignable && !HasSameItemType(collectionInterface, property.PropertyType))
            return null;
        var addMethod = collectionInterface?.GetMethod(nameof(IList.Add));
        var isReadOnlyProperty = collectionInterface?.GetProperty(nameof(IList.IsReadOnly));
        var siblingCollections = MemberStorage.GetMembers(field.DeclaringType).OfType<FieldInfo>()
            .Where(other => other != field && other.FieldType.IsAssignableTo(typeof(IEnumerable))).ToArray();
        return Set;

        // Prefers the instance that the constructor created over the deserialized instance. Replacing it would lose its comparer, event
        // subscribers and reference identity, none of which are in the JSON.
        void Set(object owner, object? value)
        {
            var initialValue = field.GetValue(owner);
            if (value is null)
                SetNull(owner, initialValue);
            else if (field.IsInitOnly && value is IEnumerable items && IsEmptyAndMutable(initialValue))
                Fill(initialValue, items); // a readonly field that holds an empty collection
            else if (field.IsInitOnly && value is IEnumerable elements && FindListInSiblingField(owner, initialValue) is { } list)
                ReplaceItems(list, elements); // a readonly field that holds a view of another field's list
            else if (initialValue is null || (!losesAllData && !IsUnchanged(owner, value)))
                field.SetValue(owner, ConvertToFieldType(value) ?? initialValue); // the last resort: replace the instance
        }

        // After a constructor runs Lines = _lines.AsReadOnly(), the items belong in _lines. A new view would not reflect later changes.
        IList? FindListInSiblingField(object owner, object? view)
        {
            var list = siblingCollections.Length > 0 ? FindBackingList(view) : null;
            return list is not null && Array.Exists(siblingCollections, other => ReferenceEquals(other.GetValue(owner), list)) ? list : null;
        }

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

        bool IsEmptyAndMutable(object? target) => addMethod is not null && target is IEnumerable items
            && isReadOnlyProperty?.GetValue(target) is false && !items.Cast<object>().Any();

        object? Fill(object? target, IEnumerable items)
        {
            foreach (var item in items)
                addMethod?.Invoke(target, [item]);
            return target;
        }

        // Copies the items into a new collection if the field needs another type. Returns null if that collection cannot be created.
        object? ConvertToFieldType(object value)
        {
            if (value is not IEnumerable view || fieldType.IsInstanceOfType(value))
                return value;
            if (fieldType.IsArray && view is ICollection items)
            {
                var array = Array.CreateInstanceFromArrayType(fieldType, items.Count);
                items.CopyTo(array, 0);
                return array;
            }

            var target = fieldType.GetConstructor([])?.Invoke(parameters: null);
            return IsEmptyAndMutable(target) ? Fill(target, view) : null;
        }
    }

    /// <summary>
    /// Whether a type has properties, but deserialization restores none of them. A BigInteger, for example, is always read as zero. Such a
    /// value must not replace the constructor's value.
    /// </summary>
    private static bool LosesAllData(JsonTypeInfo contract)
    {
        return contract.PolymorphismOptions is null && contract.HasProperties() && !contract.Properties.Any(CanRestore);

        bool CanRestore(JsonPropertyInfo property) => contract.IsDeserialized(property)
            || (!MemberStorage.IsFrameworkType(contract.Type) && MemberStorage.IsStored(property.AttributeProvider as MemberInfo));
    }

    private static bool HasSameItemType(Type? collectionInterface, Type sequenceType) => collectionInterface is not null
        && collectionInterface.GenericTypeArguments[0] == FindGenericInterface(sequenceType, typeof(IEnumerable<>))?.GenericTypeArguments[0];

    /// <summary>Returns the view itself if it is a mutable list, or the mutable list that it wraps. Otherwise returns null.</summary>
    private static IList? FindBackingList(object? view)
    {
        // A ReadOnlyCollection exposes the list that it wraps as its SyncRoot.
        var isWrapper = view?.GetType() is { IsGenericType: true } type && type.GetGenericTypeDefinition() == typeof(ReadOnlyCollection<>);
        var candidate = isWrapper && view is ICollection wrapper ? wrapper.SyncRoot : view;
        return candidate is IList { IsReadOnly: false, IsFixedSize: false } list ? list : null;
    }

    private static void ReplaceItems(IList list, IEnumerable items)
    {
        list.Clear();
        foreach (var item in items)
            list.Add(item);
    }

    private static Type? FindGenericInterface(Type type, Type definition) =>
        type.GetInterfaces().Prepend(type).FirstOrDefault(candidate => candidate.IsGenericType && candidate.GetGenericTypeDefinition() == definition);
}
