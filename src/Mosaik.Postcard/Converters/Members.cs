using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Writes one property or field of an object, at the cost of one virtual call and one getter call.</summary>
internal abstract class MemberWriter<TOwner>
{
    /// <summary>The member's name, for error messages.</summary>
    public string Name { get; set; } = "";

    /// <summary>The name that the member had in an earlier release, or null.</summary>
    public string? FormerName { get; set; }

    /// <summary>The converter of the member's type. Used to describe the member in the object's schema.</summary>
    public PostcardConverter Converter { get; set; } = null!; // set by the builder right after construction

    /// <summary>Whether the member is a nullable reference, which is encoded as a presence flag and then the value.</summary>
    public bool IsOption { get; set; }

    /// <summary>Supplies the member's value if the serialized data does not include the member. Null if the member is required.</summary>
    public DefaultValueWriter<TOwner>? DefaultWriter { get; set; }

    public abstract int MinimumSize { get; }

    public abstract void Write(ref PostcardWriter writer, ref TOwner owner);
}

/// <summary>Reads one property or field, and stores the value in the object or in the object's constructor arguments.</summary>
internal abstract class MemberReader<TOwner>
{
    public abstract bool TryRead(ref PostcardReader reader, ref TOwner owner);
}

/// <summary>Writes a member of a built-in type.</summary>
internal sealed class ValueMemberWriter<TOwner, T, TCodec>(Getter<TOwner, T> getter) : MemberWriter<TOwner>
    where TCodec : struct, IValueCodec<T>
{
    public override int MinimumSize => TCodec.MinimumSize;

    public override void Write(ref PostcardWriter writer, ref TOwner owner) =>
        TCodec.Write(ref writer, getter(ref owner));
}

/// <summary>Reads a member of a built-in type.</summary>
internal sealed class ValueMemberReader<TOwner, T, TCodec>(Setter<TOwner, T> setter) : MemberReader<TOwner>
    where TCodec : struct, IValueCodec<T>
{
    public override bool TryRead(ref PostcardReader reader, ref TOwner owner)
    {
        if (!TCodec.TryRead(ref reader, out var value))
            return false;
        setter(ref owner, value);
        return true;
    }
}

/// <summary>Writes a member through its type's converter.</summary>
internal sealed class ConverterMemberWriter<TOwner, T>(Getter<TOwner, T> getter, PostcardConverter<T> converter)
    : MemberWriter<TOwner>
{
    public override int MinimumSize => converter.MinimumSize;

    public override void Write(ref PostcardWriter writer, ref TOwner owner) =>
        converter.Write(ref writer, getter(ref owner));
}

/// <summary>Reads a member through its type's converter.</summary>
internal sealed class ConverterMemberReader<TOwner, T>(Setter<TOwner, T> setter, PostcardConverter<T> converter)
    : MemberReader<TOwner>
{
    public override bool TryRead(ref PostcardReader reader, ref TOwner owner)
    {
        if (!converter.TryRead(ref reader, out var value))
            return false;
        setter(ref owner, value);
        return true;
    }
}

/// <summary>Writes a nullable reference member as an option.</summary>
internal sealed class NullableMemberWriter<TOwner, T>(Getter<TOwner, T> getter, PostcardConverter<T> converter)
    : MemberWriter<TOwner>
{
    public override int MinimumSize => 1;

    public override void Write(ref PostcardWriter writer, ref TOwner owner)
    {
        var value = getter(ref owner);
        writer.WriteOption(value is not null);
        if (value is not null)
            converter.Write(ref writer, in value);
    }
}

/// <summary>Reads a nullable reference member from an option.</summary>
internal sealed class NullableMemberReader<TOwner, T>(Setter<TOwner, T> setter, PostcardConverter<T> converter)
    : MemberReader<TOwner>
{
    public override bool TryRead(ref PostcardReader reader, ref TOwner owner)
    {
        if (!reader.TryReadOption(out var isSome))
            return false;
        T? value = default;
        if (isSome && !converter.TryRead(ref reader, out value))
            return false;
        setter(ref owner, value!); // the member is nullable
        return true;
    }
}
