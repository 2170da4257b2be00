using System.Diagnostics.CodeAnalysis;
using PolyType;
using PolyType.Utilities;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// A placeholder for the converter of a recursive type. Member converters can reference the placeholder while the real converter is still
/// being built. Afterward, the placeholder forwards all calls to the real converter.
/// </summary>
internal sealed class DelayedConverter<T>(DelayedValue<PostcardConverter<T>> target) : PostcardConverter<T>
{
    public override int MinimumSize => target.IsCompleted ? target.Result.MinimumSize : 0;

    internal override PostcardConverter Inner => target.Result;

    public override void Write(ref PostcardWriter writer, in T value) => target.Result.Write(ref writer, in value);

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        target.Result.TryRead(ref reader, out value);

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        target.Result.TryReadOutermost(ref reader, out value);
}

/// <summary>Creates a <see cref="DelayedConverter{T}"/> for each cycle in the type graph.</summary>
internal sealed class DelayedConverterFactory : IDelayedValueFactory
{
    public DelayedValue Create<T>(ITypeShape<T> typeShape) =>
        new DelayedValue<PostcardConverter<T>>(target => new DelayedConverter<T>(target));
}
