using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes a class, struct, record or tuple as its members in order, without a length or tag.</summary>
internal abstract class ObjectConverter<T>(MemberWriter<T>[] members) : PostcardConverter<T>
{
    private const int UnknownSize = -1;

    // The converter whose ComputeMinimumSize is running on this thread, used to detect recursive types. The field is thread-static so that
    // other threads never get the provisional size 0, which could make them reject valid long collections.
    [ThreadStatic]
    private static ObjectConverter<T>? SizingConverter;

    private int _minimumSize = UnknownSize;

    public sealed override int MinimumSize => _minimumSize != UnknownSize ? _minimumSize : ComputeMinimumSize();

    // The encoded default value of each member, or null for a required member. Lazy, because the member converters may still be incomplete.
    internal sealed override byte[]?[] Defaults => field ??= MemberDefaults.Evaluate(members, CreateDefaultInstance);

    public sealed override void Write(ref PostcardWriter writer, in T value)
    {
        if (!typeof(T).IsValueType)
        {
            if (value is null)
                NullValue.Throw<T>();
            if (value.GetType() != typeof(T))
                ThrowUndeclaredSubclass(value.GetType());
        }

        writer.Enter(); // enforces the maximum nesting depth
        ref var owner = ref Unsafe.AsRef(in value);
        if (writer.TracksErrorPath)
        {
            WriteWithErrorPath(ref writer, ref owner);
        }
        else
        {
            foreach (var member in members)
                member.Write(ref writer, ref owner);
        }

        writer.Leave();
    }

    internal sealed override LayoutNode Describe(LayoutBuilder builder) => new(NodeKind.Record, LayoutBuilder.GetTypeName(Type),
    [
        .. members.Select(m => builder.CreateMember(m.Name, m.Converter, m.IsOption) with { Tag = m.FormerName is { } name ? LayoutMember.HashName(name) : 0 }),
    ]);

    /// <summary>Creates an object without setting any member.</summary>
    protected abstract T CreateDefaultInstance();

    /// <summary>
    /// Reads the members of the top-level object. If the input ends early, the remaining members get their default values. A type can
    /// therefore gain members at its end and still read older data.
    /// </summary>
    protected bool TryReadOrDefault<TOwner>(ref PostcardReader reader, MemberReader<TOwner>[] readers, ref TOwner owner)
    {
        if (!reader.TryEnter())
            return false;
        for (var i = 0; i < readers.Length; i++)
        {
            var isRead = reader.IsAtEnd ? TryReadMissingMember(ref reader, readers[i], i, ref owner) : readers[i].TryRead(ref reader, ref owner);
            if (!isRead)
                return false;
        }

        reader.Leave();
        return true;
    }

    private static void ThrowUndeclaredSubclass(Type type) => PostcardWriter.ThrowEncodeError(
        $"A {type.GetDisplayName()} was serialized as {typeof(T).GetDisplayName()} and would be deserialized as that base class. Add [DerivedTypeShape(typeof("
        + $"{type.GetDisplayName()}), Tag = …)] to {typeof(T).GetDisplayName()} for each derived class that you serialize.");

    private bool TryReadMissingMember<TOwner>(ref PostcardReader reader, MemberReader<TOwner> member, int index, ref TOwner owner)
    {
        if (Defaults[index] is not { } bytes)
            return member.TryRead(ref reader, ref owner); // fails, unless the member encodes to zero bytes
        var defaultReader = new PostcardReader(bytes);
        return member.TryRead(ref defaultReader, ref owner) || reader.Fail(defaultReader.Error);
    }

    private void WriteWithErrorPath(ref PostcardWriter writer, ref T owner)
    {
        foreach (var member in members)
        {
            try
            {
                member.Write(ref writer, ref owner);
            }
            catch (PostcardEncodeException error)
            {
                error.PrependToPath(typeof(T), member.Name);
                throw;
            }
        }
    }

    // Computed lazily, because the member converters may be incomplete when this converter is constructed. A recursive call returns 0,
    // which is always a safe lower bound. Recursion occurs only if the type contains itself directly (not through an option, collection or
    // union), and no value of such a type can be encoded.
    private int ComputeMinimumSize()
    {
        if (SizingConverter == this)
            return 0;
        var outer = SizingConverter;
        SizingConverter = this;
        try
        {
            long sum = 0;
            foreach (var member in members)
                sum += member.MinimumSize;
            return _minimumSize = (int)Math.Min(sum, int.MaxValue);
        }
        finally
        {
            SizingConverter = outer;
        }
    }
}

/// <summary>Deserializes an object by calling its parameterless constructor and then its setters.</summary>
internal sealed class MutableObjectConverter<T>(
    Func<T> create, MemberWriter<T>[] writers, MemberReader<T>[] readers) : ObjectConverter<T>(writers)
{
    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        value = default;
        if (!reader.TryEnter())
            return false;
        var result = create();
        foreach (var member in readers)
        {
            if (!member.TryRead(ref reader, ref result))
                return false;
        }

        reader.Leave();
        value = result;
        return true;
    }

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        value = create();
        return TryReadOrDefault(ref reader, readers, ref value);
    }

    protected override T CreateDefaultInstance() => create();
}

/// <summary>Deserializes an object through constructor arguments and initializers.</summary>
internal sealed class ConstructedObjectConverter<T, TArguments>(
    Func<TArguments> createArguments,
    Constructor<TArguments, T> create,
    MemberWriter<T>[] writers,
    MemberReader<TArguments>[] readers) : ObjectConverter<T>(writers)
{
    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        value = default;
        if (!reader.TryEnter())
            return false;
        var arguments = createArguments();
        foreach (var member in readers)
        {
            if (!member.TryRead(ref reader, ref arguments))
                return false;
        }

        reader.Leave();
        value = create(ref arguments);
        return true;
    }

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        value = default;
        var arguments = createArguments();
        if (!TryReadOrDefault(ref reader, readers, ref arguments))
            return false;
        value = create(ref arguments);
        return true;
    }

    protected override T CreateDefaultInstance()
    {
        var arguments = createArguments();
        return create(ref arguments);
    }
}
