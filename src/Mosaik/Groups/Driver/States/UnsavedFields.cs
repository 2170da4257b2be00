using System.Buffers.Binary;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>Finds the fields in which a state machine with a typed state can keep further state, which its snapshots would lose.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming removes only members that the application does not use.")]
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Trimming removes only members that the application does not use.")]
internal static class UnsavedFields
{
    private const BindingFlags DeclaredMethods = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Returns a field that can change and that the setter of <c>State</c> does not restore, or null.</summary>
    public static FieldInfo? FindFirst(Type machineType)
    {
        var property = MemberStorage.GetMembers(machineType).OfType<PropertyInfo>()
            .FirstOrDefault(static property => property.Name.Split('.')[^1] == nameof(ISnapshotable<>.State));
        if (property is not { SetMethod: { } setter, DeclaringType: { } owner })
            return null;
        var canReadCode = RuntimeFeature.IsDynamicCodeSupported && !owner.IsGenericType;
        if (!canReadCode && !setter.IsDefined(typeof(CompilerGeneratedAttribute)))
            return null; // the setter may restore any field

        // The setter, and the methods of the state machine that it calls directly or indirectly.
        List<MethodInfo> restoringMethods = [setter];
        var methods = GetMethods(machineType).ToArray();
        for (var i = 0; i < restoringMethods.Count; i++)
        {
            var caller = restoringMethods[i];
            restoringMethods.AddRange([.. methods.Where(method => MemberStorage.ReferencesMember(caller, method)).Except(restoringMethods)]);
        }

        var stateField = MemberStorage.FindBackingField(property);
        return Array.Find(CopyComparer.GetStateFields(machineType), field => field.MetadataToken != stateField?.MetadataToken
            && CanChange(field, methods) && !restoringMethods.Exists(method => MemberStorage.ReferencesMember(method, field)));
    }

    private static IEnumerable<MethodInfo> GetMethods(Type? type) =>
        type is null || MemberStorage.IsFrameworkType(type) ? [] : [.. type.GetMethods(DeclaredMethods), .. GetMethods(type.BaseType)];

    private static bool CanChange(FieldInfo field, MethodInfo[] methods)
    {
        var type = field.FieldType;
        if (type.IsAssignableTo(typeof(Delegate)) || type == typeof(LeadershipPreference) || type == typeof(JsonSerializerOptions) || type == typeof(Lock))
            return false;
        var isReadOnlyInterface = type.IsInterface && (type.Name.StartsWith("IReadOnly", StringComparison.Ordinal) || type.Name == typeof(IEnumerable<>).Name);
        var isMutableCollection = type.IsAssignableTo(typeof(IEnumerable)) && !isReadOnlyInterface && !Immutability.IsImmutable(type);

        // The parameter of a primary constructor has a writable field named <name>P, but is usually a setting or an injected service.
        if (field.Name.EndsWith(">P", StringComparison.Ordinal))
            return isMutableCollection || Array.Exists(methods, method => Assigns(method, field));
        return !field.IsInitOnly || isMutableCollection || (!type.IsAbstract && type != typeof(object) && !Immutability.IsImmutable(type));
    }

    private static bool Assigns(MethodInfo method, FieldInfo field)
    {
        if (!MemberStorage.ReferencesMember(method, field))
            return false;
        Span<byte> instruction = [(byte)OpCodes.Stfld.Value, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32LittleEndian(instruction[1..], field.MetadataToken);
        return (method.GetMethodBody()?.GetILAsByteArray()).AsSpan().IndexOf(instruction) >= 0;
    }
}
