using System.Runtime.InteropServices;

namespace Mosaik.Postcard;

/// <summary>The result of decoding: either success and the number of bytes read, or an error and its offset.</summary>
/// <param name="Error">The reason, or <see cref="PostcardError.None"/>.</param>
/// <param name="Offset">
/// On success, the number of bytes read. On failure, the offset at which the invalid item starts.
/// </param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct PostcardResult(PostcardError Error, int Offset)
{
    /// <summary>Whether a value was decoded.</summary>
    public bool IsSuccess => Error == PostcardError.None;

    /// <inheritdoc/>
    public override string ToString() => IsSuccess ? $"{Offset} bytes" : $"{Error} at offset {Offset}";
}
