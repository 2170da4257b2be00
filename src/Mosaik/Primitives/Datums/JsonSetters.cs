using System.Collections;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>Restores the members that System.Text.Json writes but skips when it reads: those that store a value and have no public setter.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = MemberStorage.Trimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = MemberStorage.Trimmed)]
internal static class JsonSetters
{
    /// <summary>Returns a copy of read-only options that also reads those members.</summary>
    public static JsonSerializerOptions AddTo(JsonSerializerOptions options)
    {
        var reading = new JsonSerializerOptions(options) { TypeInfoResolver = options.TypeInfoResolver?.WithAddedModifier(type => Add(type, options)) };
        reading.MakeReadOnly();
        return reading;
    }

    private static void Add(JsonTypeInfo type, JsonSerializerOptions original)
    {
        // A callback rebuilds such members itself, and would add to the restored ones.
        if (type.OnDeserialized is not null || type.Properties.All(type.Reads))
            return;

        // A field that several members expose is assigned only once.
        var assigned = type.Properties.Where(type.Reads).Select(static property => MemberStorage.FieldOf(property.AttributeProvider as MemberInfo)).ToHashSet();
        foreach (var property in type.Properties)
        {
            if (type.Reads(property) || type.Ignores(property) || property.IsExtensionData
                || property.AttributeProvider is not MemberInfo member || MemberStorage.IsFramework(member.DeclaringType) || !MemberStorage.IsStored(member))
                continue;

            // Reading a member that cannot be created would make the whole stored value unreadable.
            var contract = property.CustomConverter is null ? original.ContractOf(property.PropertyType) : null;
            var field = MemberStorage.FieldOf(member);
            if (contract?.IsReadable() == false || (field is not null && (!assigned.Add(field) || IsFilledBySetter(field))))
                continue;
            if (field is not null && SetterOf(field, property, contract) is { } setter)
                property.Set = setter;
            else if (member is PropertyInfo { CanWrite: true } settable)
                property.Set = settable.SetValue;
        }

        bool IsFilledBySetter(FieldInfo field) => InterfaceOf(field.FieldType, typeof(ICollection<>)) is not null && type.Properties.Any(other =>
            other is { Set: not null, AttributeProvider: PropertyInfo { SetMethod: { IsPublic: true } setter } } && MemberStorage.Uses(setter, field));
    }

    private static Action<object, object?>? SetterOf(FieldInfo field, JsonPropertyInfo property, JsonTypeInfo? contract)
    {
        var (type, isAssignable) = (field.FieldType, property.PropertyType.IsAssignableTo(field.FieldType));

        // Nothing is read into a type such as BigInteger, so the constructor's value must not be replaced with an empty one.
        var isOpaque = contract is { PolymorphismOptions: null } && contract.HasProperties() && !contract.Properties.Any(inner =>
            contract.Reads(inner) || (!MemberStorage.IsFramework(contract.Type) && MemberStorage.IsStored(inner.AttributeProvider as MemberInfo)));
        if (contract is null || (type.IsValueType && !isOpaque) || type == typeof(string))
            return isAssignable ? field.SetValue : null;
        var collection = InterfaceOf(type, typeof(ICollection<>));
        if (!isAssignable && (collection is null || collection.GenericTypeArguments[0] != InterfaceOf(property.PropertyType, typeof(IEnumerable<>))?.GenericTypeArguments[0]))
            return null;
        var (add, isReadOnly) = (collection?.GetMethod(nameof(IList.Add)), collection?.GetProperty(nameof(IList.IsReadOnly)));
        var lists = MemberStorage.MembersOf(field.DeclaringType).OfType<FieldInfo>().Where(other => other != field && other.FieldType.IsAssignableTo(typeof(IEnumerable))).ToArray();
        return (owner, value) =>
        {
            // The constructor's object is kept where possible, because JSON does not have its comparer, subscribers or identity.
            var initial = field.GetValue(owner);
            if (field.IsInitOnly && value is IEnumerable items && IsEmptyAndMutable(initial))
                Fill(initial, items);
            else if (field.IsInitOnly && lists.Length > 0 && value is IEnumerable elements
                && ListBehind(initial) is { } list && Array.Exists(lists, other => ReferenceEquals(other.GetValue(owner), list)))
                Refill(list, elements);
            else if (initial is null || value is null || !(isOpaque || IsUnchanged(owner, value)))
                field.SetValue(owner, value is IEnumerable view && !type.IsInstanceOfType(value) ? Copy(view) ?? initial : value);
        };

        bool IsUnchanged(object owner, object value)
        {
            try
            {
                return contract.WritesSame(property.Get?.Invoke(owner), value);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return false; // a placeholder from the constructor may have getters that throw
            }
        }

        bool IsEmptyAndMutable(object? target) => add is not null && target is IEnumerable items && isReadOnly?.GetValue(target) is false && !items.Cast<object>().Any();

        object? Fill(object? target, IEnumerable items)
        {
            foreach (var item in items)
                add?.Invoke(target, [item]);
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

    /// <summary>The list that a constructor has exposed, as in <c>Lines = _lines.AsReadOnly()</c>. A replaced view would miss later changes.</summary>
    private static IList? ListBehind(object? view) =>
        view is IList { IsReadOnly: false, IsFixedSize: false } list ? list
        : view is ICollection wrapper && view.GetType() is { IsGenericType: true } type && type.GetGenericTypeDefinition() == typeof(ReadOnlyCollection<>)
            && wrapper is { SyncRoot: IList { IsReadOnly: false, IsFixedSize: false } wrapped } ? wrapped : null;

    private static void Refill(IList list, IEnumerable items)
    {
        list.Clear();
        foreach (var item in items)
            list.Add(item);
    }

    private static Type? InterfaceOf(Type type, Type definition) =>
        type.GetInterfaces().Prepend(type).FirstOrDefault(candidate => candidate.IsGenericType && candidate.GetGenericTypeDefinition() == definition);
}
