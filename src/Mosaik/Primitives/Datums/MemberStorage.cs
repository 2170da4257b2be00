using System.Buffers.Binary;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Primitives;

/// <summary>
/// Uses reflection to distinguish properties and fields that store a value from properties that compute their value. Serialization uses
/// this to restore read-only properties through their backing fields, and to detect values that a round trip would lose.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = TrimmingJustification)]
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = TrimmingJustification)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = TrimmingJustification)]
internal static class MemberStorage
{
    public const string TrimmingJustification = "A member without metadata is not restored, and a write that would lose its value is refused.";

    private const BindingFlags DeclaredInstanceMembers =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Whether a type is in the System namespace or below it. The private state of such types is never accessed.</summary>
    public static bool IsFrameworkType(Type? type) => $"{type?.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    /// <summary>The instance fields and readable properties of a type, including the private ones of its base types.</summary>
    public static IEnumerable<MemberInfo> GetMembers(Type? type) => type is null ? [] :
    [
        .. type.GetProperties(DeclaredInstanceMembers)
            .Where(static p => p.CanRead && p.GetIndexParameters().Length == 0 && !p.PropertyType.IsByRefLike),
        .. type.GetFields(DeclaredInstanceMembers), .. GetMembers(type.BaseType),
    ];

    /// <summary>
    /// Whether a member is meant to be excluded from serialization: it is a list of pending domain events, or it has <c>[NonSerialized]</c>
    /// or any attribute with "Ignore" in its name.
    /// </summary>
    public static bool IsIgnored(MemberInfo member) => IsPendingEventList(member) || HasIgnoreAttribute(member);

    public static bool HasIgnoreAttribute(MemberInfo member) => member.CustomAttributes.Any(static attribute =>
        attribute.AttributeType == typeof(NonSerializedAttribute) || attribute.AttributeType.Name.Contains("Ignore", StringComparison.Ordinal));

    /// <summary>
    /// Whether a member's name indicates a domain entity's list of pending events. Such lists are not deserialized, because the application
    /// would dispatch the events a second time.
    /// </summary>
    public static bool IsPendingEventList(MemberInfo member) => member.Name is "DomainEvents" or "UncommittedEvents";

    /// <summary>
    /// Whether an accessor's IL references the given field or property getter. Does not detect references to members of generic types or of
    /// other assemblies.
    /// </summary>
    public static bool ReferencesMember(MethodInfo? accessor, MemberInfo member)
    {
        if (!RuntimeFeature.IsDynamicCodeSupported || accessor is null || accessor.Module != member.Module)
            return false;
        Span<byte> token = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(token, ((member as PropertyInfo)?.GetMethod ?? member).MetadataToken);
        return (accessor.GetMethodBody()?.GetILAsByteArray()).AsSpan().IndexOf(token) >= 0;
    }

    public static bool IsStored(MemberInfo? member) =>
        (member is PropertyInfo property && (property.CanWrite || IsAutoProperty(property))) || FindBackingField(member) is not null;

    /// <summary>Returns the backing field of a property, or the member itself if it is a field. Returns null for a computed property.</summary>
    public static FieldInfo? FindBackingField(MemberInfo? member) => member switch
    {
        PropertyInfo property when IsAutoProperty(property) =>
            property.DeclaringType?.GetField($"<{property.Name}>k__BackingField", DeclaredInstanceMembers),
        PropertyInfo { GetMethod: { } getter } when RuntimeFeature.IsDynamicCodeSupported => FindReturnedField(getter),
        _ => member as FieldInfo,
    };

    public static bool IsAutoProperty(PropertyInfo property) =>
        property.GetMethod is { } getter && getter.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false);

    /// <summary>
    /// Returns the field that a getter exposes directly or through a view, as in <c>_name</c> or <c>_lines?.AsReadOnly()</c>. This inspects
    /// the IL because matching by name is unsafe. For example, if <c>Title</c> returns <c>_title ?? Name</c>, storing its value in
    /// <c>_title</c> would change the object's state.
    /// </summary>
    private static FieldInfo? FindReturnedField(MethodInfo getter)
    {
        const byte Nop = 0x00, LoadThis = 0x02, LoadLocal = 0x06, StoreLocal = 0x0a, LoadNull = 0x14, Duplicate = 0x25, Pop = 0x26, Call = 0x28;
        const byte Return = 0x2a, Branch = 0x2b, BranchIfTrue = 0x2d, CallVirtual = 0x6f, NewObject = 0x73, LoadField = 0x7b;
        const int BranchLength = 2, OpcodeAndTokenLength = 5;

        // Accept one field load, null checks, and calls that wrap or copy the field. Any other instruction means that the value is computed.
        FieldInfo? field = null;
        var code = (getter.GetMethodBody()?.GetILAsByteArray()).AsSpan();
        while (!code.IsEmpty)
        {
            switch (code[0])
            {
                case Nop or LoadThis or LoadLocal or StoreLocal or LoadNull or Duplicate or Pop or Return:
                    code = code[1..];
                    break;
                case Branch or BranchIfTrue:
                    code = code[BranchLength..];
                    break;
                case LoadField when field is null:
                    field = ResolveOperand(code) as FieldInfo;
                    code = code[OpcodeAndTokenLength..];
                    break;
                case Call or CallVirtual or NewObject when field is not null && IsViewFactory(ResolveOperand(code)):
                    code = code[OpcodeAndTokenLength..];
                    break;
                default:
                    return null;
            }
        }

        return field;

        MemberInfo? ResolveOperand(ReadOnlySpan<byte> instruction) => getter.Module.ResolveMember(
            BinaryPrimitives.ReadInt32LittleEndian(instruction[1..]), getter.DeclaringType?.GenericTypeArguments, genericMethodArguments: null);

        static bool IsViewFactory(MemberInfo? method) => method is ConstructorInfo { DeclaringType: { IsGenericType: true } type }
            ? type.IsAssignableTo(typeof(IList))
            : IsFrameworkType(method?.DeclaringType)
                && method?.Name is "AsReadOnly" or "AsEnumerable" or "ToList" or "ToArray" or "ToImmutableList" or "ToImmutableArray";
    }
}
