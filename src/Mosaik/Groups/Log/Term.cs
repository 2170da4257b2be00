namespace Mosaik.Groups;

/// <summary>A Raft term: a period of leadership. Each election starts a new term with a higher number.</summary>
/// <remarks>The wire format is an unsigned varint.</remarks>
/// <param name="Value">The numeric value.</param>
public readonly partial record struct Term(ulong Value)
{
    /// <summary>Gets term 0, which precedes the first election.</summary>
    public static Term Zero => default;

    /// <summary>Gets term 1, in which a group is bootstrapped.</summary>
    public static Term One => new(1);
}
