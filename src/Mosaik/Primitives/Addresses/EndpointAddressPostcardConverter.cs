using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Encodes an <see cref="EndpointAddress"/> in postcard as its id followed by its sorted addresses.</summary>
internal sealed class EndpointAddressPostcardConverter : PostcardConverter<EndpointAddress>
{
    public override int MinimumSize => PeerId.Length + 1;

    public override void Write(ref PostcardWriter writer, in EndpointAddress value)
    {
        if (value is null)
            throw new PostcardEncodeException("A null EndpointAddress cannot be serialized. Declare the field or property as nullable.");
        value.Write(ref writer);
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out EndpointAddress value) =>
        EndpointAddress.TryRead(ref reader, out value);
}
