using System.Collections;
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
        if (type.Properties.All(type.Reads))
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
            if (contract?.IsReadable() == false || (field is not null && !assigned.Add(field)))
                continue;
            if (field is not null && SetterOf(field, property, contract) is { } setter)
                property.Set = setter;
            else if (member is PropertyInfo { CanWrite: true } settable)
                property.Set = settable.SetValue;
        }
    }

    private static Action<object, object?>? SetterOf(FieldInfo field, JsonPropertyInfo property, JsonTypeInfo? contract)
    {
        var (type, isAssignable) = (field.FieldType, property.PropertyType.IsAssignableTo(field.FieldType));
        if (contract is null || type.IsValueType || type == typeof(string))
            return isAssignable ? field.SetValue : null;
        var collection = InterfaceOf(type, typeof(ICollection<>));
        if (!isAssignable && (collection is null || collection.GenericTypeArguments[0] != InterfaceOf(property.PropertyType, typeof(IEnumerable<>))?.GenericTypeArguments[0]))
            return null;
        var (add, isReadOnly) = (collection?.GetMethod(nameof(IList.Add)), collection?.GetProperty(nameof(IList.IsReadOnly)));
        return (owner, value) =>
        {
            // The constructor's object is kept where possible, because JSON does not have its comparer, subscribers or identity.
            var initial = field.GetValue(owner);
            if (field.IsInitOnly && value is IEnumerable items && IsEmptyAndMutable(initial))
                Fill(initial, items);
            else if (initial is null || value is null || !contract.WritesSame(property.Get?.Invoke(owner), value))
                field.SetValue(owner, value is IEnumerable view && !type.IsInstanceOfType(value) ? Copy(view) ?? initial : value);
        };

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

    private static Type? InterfaceOf(Type type, Type definition) =>
        type.GetInterfaces().Prepend(type).FirstOrDefault(candidate => candidate.IsGenericType && candidate.GetGenericTypeDefinition() == definition);
}
