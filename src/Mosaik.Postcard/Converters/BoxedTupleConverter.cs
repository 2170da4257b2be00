using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Building;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Converts a tuple of built-in types by reflection. Used under Native AOT, where PolyType has no metadata for tuples because they cannot
/// be annotated with <c>[GenerateShape]</c>.
/// </summary>
internal sealed class BoxedTupleConverter<T> : PostcardConverter<T>
{
    private readonly (FieldInfo Field, PostcardConverter Converter)[] _items;

    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,,>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,,,>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,,,,>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,,,,,>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicFields, typeof(ValueTuple<,,,,,,>))]
    [UnconditionalSuppressMessage("Trimming", "IL2090", Justification = "The dependencies keep the fields.")]
    public BoxedTupleConverter(IReadOnlyDictionary<Type, PostcardConverter> customConverters) => _items =
    [
        .. typeof(T).GenericTypeArguments.Select((type, i) =>
            typeof(T).GetField(FormattableString.Invariant($"Item{i + 1}")) is { } field && (customConverters.GetValueOrDefault(type) ?? FindConverter(type)) is { } converter
                ? (field, converter)
                : throw new NotSupportedException("Without dynamic code, a tuple can have only built-in types and enums. "
                    + $"Replace {typeof(T).GetDisplayName()} with a record that has [GenerateShape].")),
    ];

    public static bool IsNeeded => !RuntimeFeature.IsDynamicCodeSupported && IsValueTuple;

    private static bool IsValueTuple => typeof(T).IsValueType && default(T) is ITuple && typeof(T).Namespace == nameof(System);

    public override int MinimumSize => _items.Sum(static item => item.Converter.MinimumSize);

    public override void Write(ref PostcardWriter writer, in T value)
    {
        object? tuple = value;
        foreach (var (field, converter) in _items)
            converter.WriteBoxed(ref writer, field.GetValue(tuple));
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        value = default!;
        object tuple = value!; // not null: T is a value tuple, boxed once so that SetValue modifies the same copy
        foreach (var (field, converter) in _items)
        {
            if (!converter.TryReadBoxed(ref reader, out var item))
                return false;
            field.SetValue(tuple, field.FieldType.IsEnum && item is not null ? Enum.ToObject(field.FieldType, item) : item);
        }

        value = (T)tuple;
        return true;
    }

    internal override LayoutNode Describe(LayoutBuilder builder) =>
        new(NodeKind.Record, LayoutBuilder.GetTypeName(Type), [.. _items.Select(item => builder.CreateMember(item.Field.Name, item.Converter))]);

    private static PostcardConverter? FindConverter(Type type)
    {
        if (type.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is { } attribute)
            return Activator.CreateInstance(attribute.ConverterType) as PostcardConverter;
        if (!type.IsEnum)
            return BuiltInConverters.Find(type);
        return Type.GetTypeCode(type) switch
        {
            TypeCode.SByte => new EnumConverter<sbyte>(type),
            TypeCode.Byte => new EnumConverter<byte>(type),
            TypeCode.Int16 => new EnumConverter<short>(type),
            TypeCode.UInt16 => new EnumConverter<ushort>(type),
            TypeCode.Int32 => new EnumConverter<int>(type),
            TypeCode.UInt32 => new EnumConverter<uint>(type),
            TypeCode.Int64 => new EnumConverter<long>(type),
            _ => new EnumConverter<ulong>(type),
        };
    }
}
