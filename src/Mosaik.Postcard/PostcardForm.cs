namespace Mosaik.Postcard;

/// <summary>Specifies how strictly input is validated during decoding.</summary>
public enum PostcardForm
{
    /// <summary>Accepts over-long varints, unsorted sets and trailing bytes after the value.</summary>
    Lenient = 0,

    /// <summary>
    /// Accepts only the canonical encoding: shortest varints, strictly ascending sets and maps, and no trailing bytes.
    /// Signed and hashed structures are read in this form.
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
