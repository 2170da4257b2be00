using Mosaik.Primitives;

namespace Mosaik.Simulation.Collections.Releases;

internal enum OldTier
{
    Basic,
    Gold,
}

internal enum Tier
{
    Basic,
    Gold,
    Platinum,
}

/// <summary>The value type of release 2: it renames a member, widens an integer, and appends an enum member and two optional members.</summary>
/// <param name="Stamp">Identifies the write that set the first four members.</param>
/// <param name="Owner">Release 1 calls it <c>Name</c>.</param>
/// <param name="Points">May be too large for release 1.</param>
/// <param name="Tier">May be unknown to release 1.</param>
/// <param name="Note">Identifies the write that set the last two members; null if there was none.</param>
/// <param name="Limit">Has a constant default.</param>
[WireName("Shop::Account")]
internal sealed record Account(int Stamp, [FormerName("Name")] string Owner, long Points, Tier Tier, int? Note = null, int Limit = 5);

/// <summary>The value type of release 1.</summary>
[WireName("Shop::Account")]
internal sealed record OldAccount(int Stamp, string Name, int Points, OldTier Tier);

/// <summary>An incompatible type. It can decode the values of release 1, and would exchange two of their members.</summary>
[WireName("Shop::Account")]
internal sealed record ReorderedAccount(int Points, string Name, int Stamp, OldTier Tier);

/// <summary>A type that is compatible with release 1, but would read the <c>Note</c> that release 2 has stored as its <c>Limit</c>.</summary>
[WireName("Shop::Account")]
internal sealed record ReusingAccount(int Stamp, string Name, int Points, OldTier Tier, int Limit = 5);
