namespace Mosaik.Postcard;

/// <summary>How strictly bytes are read.</summary>
public enum PostcardForm
{
    /// <summary>Over-long varints, unsorted sets and bytes after the value are accepted.</summary>
    Lenient = 0,

    /// <summary>
    /// Only the canonical image is accepted: shortest varints, strictly ascending sets and maps, and no bytes after the
    /// value. Signed and hashed structures are read this way.
    /// </summary>
    Canonical = 1,

    /// <summary>
    /// Like <see cref="Lenient"/>, for input that is known to be one complete value, which another release of the type may have
    /// written. If the input ends between two members of the outermost record or union case, and all remaining members are nullable
    /// or have a constant default, those members get their defaults. <see cref="PostcardResult.Offset"/> is where the bytes of
    /// unknown appended members begin. Do not use this form for keys, or for input that may have been truncated.
    /// </summary>
    Delimited = 2,
}
