using System.Diagnostics.CodeAnalysis;
using PolyType;
using PolyType.Utilities;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// A placeholder for the converter of a recursive type. Member converters can reference the placeholder while the real converter is still
/// being built. Afterward, the placeholder forwards all calls to the real converter.
/// </summary>
internal sealed class DelayedConverter<T>(DelayedValue<PostcardConverter<T>> self) : PostcardConverter<T>
{
    public override int MinimumSize => self.IsCompleted ? self.Result.MinimumSize : 0;

    internal override PostcardConverter Inner => self.Result;

    public override void Write(ref PostcardWriter writer, in T value) => self.Result.Write(ref writer, in value);

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        self.Result.TryRead(ref reader, out value);

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        self.Result.TryReadOutermost(ref reader, out value);
}

/// <summary>Creates a <see cref="DelayedConverter{T}"/> for each cycle in the type graph.</summary>
internal sealed class DelayedConverterFactory : IDelayedValueFactory
{
    public DelayedValue Create<T>(ITypeShape<T> typeShape) =>
        new DelayedValue<PostcardConverter<T>>(self => new DelayedConverter<T>(self));
}
