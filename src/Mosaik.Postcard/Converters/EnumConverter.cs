using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Encodes an enum value as an unsigned varint, sign-extending negative values to 64 bits. If the enum is numbered consecutively from 0,
/// the encoding matches Rust's variant index. The valid values are the declared members, 0 (the value of an uninitialized field), and any
/// combination of the flags of a <c>[Flags]</c> enum.
/// </summary>
/// <typeparam name="TEnum">
/// The enum type. There is no <c>Enum</c> constraint, so that generic callers without that constraint can create the converter.
/// </typeparam>
internal sealed class EnumConverter<TEnum> : PostcardConverter<TEnum>
{
    private readonly bool _isSigned = Type.GetTypeCode(typeof(TEnum)) is TypeCode.SByte or TypeCode.Int16 or TypeCode.Int32 or TypeCode.Int64;
    private readonly bool _isFlags;
    private readonly Type _type;
    private readonly (string Name, ulong Value)[] _members;
    private readonly ulong[] _values;
    private readonly ulong _allBits;

    // Every value from 0 to _denseCount - 1 is valid. This fast check lets most enums skip the binary search in IsValid.
    private readonly ulong _denseCount = 1;

    /// <param name="type">The enum type, if <typeparamref name="TEnum"/> is the enum's underlying integer type. Otherwise null.</param>
    public EnumConverter(Type? type = null)
    {
        _type = type ?? typeof(TEnum);
        _isFlags = _type.IsDefined(typeof(FlagsAttribute), inherit: false);
        var values = Enum.GetValuesAsUnderlyingType(_type).Cast<IConvertible>()
            .Select(value => _isSigned ? (ulong)value.ToInt64(null) : value.ToUInt64(null));
        _members = [.. Enum.GetNames(_type).Zip(values).OrderBy(static m => m.Second).ThenBy(static m => m.First, StringComparer.Ordinal)];
        _values = [.. _members.Select(static m => m.Value).Distinct()];
        _allBits = _values.Aggregate(0UL, static (mask, value) => mask | value);
        while (Array.BinarySearch(_values, _denseCount) >= 0)
            _denseCount++;
    }

    public override int MinimumSize => 1;

    public override void Write(ref PostcardWriter writer, in TEnum value)
    {
        var number = ToNumber(value);
        if (number >= _denseCount && !IsValid(number))
            PostcardWriter.ThrowEncodeError($"{_type} has no member with the value {value}.");
        writer.WriteUInt64(number);
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TEnum value)
    {
        var start = reader.Position;
        value = default!; // an enum is never null
        if (!reader.TryReadUInt64(out var number))
            return false;
        ref var raw = ref Unsafe.As<TEnum, byte>(ref value);
        switch (Unsafe.SizeOf<TEnum>())
        {
            case 1:
                raw = (byte)number;
                break;
            case 2:
                Unsafe.WriteUnaligned(ref raw, (ushort)number);
                break;
            case 4:
                Unsafe.WriteUnaligned(ref raw, (uint)number);
                break;
            default:
                Unsafe.WriteUnaligned(ref raw, number);
                break;
        }

        // Converting the value back detects a number that was truncated to the enum's size.
        return number < _denseCount || (IsValid(number) && ToNumber(value) == number) || reader.Fail(PostcardError.InvalidVariant, start);
    }

    private bool IsValid(ulong number) => _isFlags ? (number & ~_allBits) == 0 : Array.BinarySearch(_values, number) >= 0;

    private ulong ToNumber(TEnum value)
    {
        ref var raw = ref Unsafe.As<TEnum, byte>(ref value);
        return Unsafe.SizeOf<TEnum>() switch
        {
            1 => _isSigned ? (ulong)(sbyte)raw : raw,
            2 => _isSigned ? (ulong)Unsafe.ReadUnaligned<short>(ref raw) : Unsafe.ReadUnaligned<ushort>(ref raw),
            4 => _isSigned ? (ulong)Unsafe.ReadUnaligned<int>(ref raw) : Unsafe.ReadUnaligned<uint>(ref raw),
            _ => Unsafe.ReadUnaligned<ulong>(ref raw),
        };
    }

    // The schema of a flags enum lists only single bits. Combined members such as All are omitted, because their values change whenever a
    // flag is added. A bit that occurs only in a combined member gets a generated name.
    internal override LayoutNode Describe(LayoutBuilder builder)
    {
        var unnamedBits = Enumerable.Range(0, 64).Where(bit => ((_allBits >> bit) & 1) != 0 && Array.BinarySearch(_values, 1UL << bit) < 0);
        var members = _isFlags
            ? _members.Where(static m => BitOperations.PopCount(m.Value) <= 1).Concat(unnamedBits.Select(static bit => (Name: $"bit {bit}", Value: 1UL << bit)))
            : _members;
        return new LayoutNode(
            _isFlags ? NodeKind.Flags : NodeKind.Enum,
            LayoutBuilder.GetTypeName(_type),
            [.. members.Select(static m => new LayoutMember(LayoutCodec.TruncateName(m.Name), LayoutMember.NoType, m.Value))]);
    }
}
