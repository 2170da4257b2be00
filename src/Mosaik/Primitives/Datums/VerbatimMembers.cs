using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Proves that a member is <i>verbatim</i>: no code of the application can change its value between the JSON and the getter. Neither an index
/// nor a writer needs a deserialized copy to check such a member. In case of doubt the answer is false, which only costs time.
/// </summary>
internal static class VerbatimMembers
{
    /// <summary>Whether the application's options are free of custom contracts, which could replace any accessor.</summary>
    public static bool HasStandardContracts(JsonSerializerOptions options) => options.TypeInfoResolverChain.All(static resolver =>
        resolver is JsonSerializerContext || (resolver is DefaultJsonTypeInfoResolver { Modifiers: [] } && resolver.GetType() == typeof(DefaultJsonTypeInfoResolver)));

    public static bool IsVerbatim(JsonTypeInfo leaf) => (!leaf.HasCustomConverter() || leaf.Converter.GetType().Assembly == typeof(VerbatimMembers).Assembly)
        && (Nullable.GetUnderlyingType(leaf.Type) is not { } type || (leaf.Options.TryGetTypeInfo(type, out var contract) && IsVerbatim(contract)));

    public static bool IsVerbatim(JsonTypeInfo owner, JsonPropertyInfo property) =>
        owner.OnDeserialized is null && property.CustomConverter is null
        && (property.AttributeProvider is FieldInfo || (property.AttributeProvider is PropertyInfo accessor && MemberStorage.IsAutoProperty(accessor)))
        && owner.Properties.All(static other => // the setter of another property could assign this property
            (other.AttributeProvider as PropertyInfo)?.SetMethod?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) != false)
        && (property.AssociatedParameter is { IsMemberInitializer: false } parameter
            ? OnlyStoresArguments(owner.ConstructorAttributeProvider as ConstructorInfo, parameter.Position, MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo))
            : property.Set is not null);

    // Matches the IL of a positional record's constructor, and requires that the field receives the parameter.
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "A constructor whose IL is missing or different is not verbatim.")]
    private static bool OnlyStoresArguments(ConstructorInfo? constructor, int position, FieldInfo? field)
    {
        const byte Nop = 0x00, LoadThis = 0x02, LoadThird = 0x05, LoadArgument = 0x0e, Call = 0x28, Return = 0x2a, StoreField = 0x7d;
        if (!RuntimeFeature.IsDynamicCodeSupported || field is null || constructor is not { DeclaringType.IsGenericType: false } || constructor.Module != field.Module)
            return false;
        var isStored = false;
        for (var code = (constructor.GetMethodBody()?.GetILAsByteArray()).AsSpan(); !code.IsEmpty;)
        {
            var (length, argument) = code switch
            {
                [Nop or Return, ..] => (1, 0),
                [LoadThis, Call, ..] when constructor.Module.ResolveMethod(BinaryPrimitives.ReadInt32LittleEndian(code[2..]))?.DeclaringType == typeof(object) => (6, 0),
                [LoadThis, > LoadThis and <= LoadThird, StoreField, ..] => (7, code[1] - LoadThis),
                [LoadThis, LoadArgument, _, StoreField, ..] => (8, code[2]),
                _ => (0, 0),
            };
            if (length == 0)
                return false;
            if (argument > 0 && BinaryPrimitives.ReadInt32LittleEndian(code[(length - sizeof(int))..]) == field.MetadataToken)
                isStored = argument == position + 1;
            code = code[length..];
        }

        return isStored;
    }
}
