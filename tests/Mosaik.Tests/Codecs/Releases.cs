using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>A type in the first release of an application.</summary>
[WireName("shop::Customer")]
public sealed record CustomerV1(string Name, int Points, TierV1 Tier = TierV1.Basic);

/// <summary>The same type in the second release, with an appended member and an appended enum member.</summary>
[WireName("shop::Customer")]
public sealed record CustomerV2(string Name, int Points, TierV2 Tier = TierV2.Basic, string? Email = null);

public enum TierV1
{
    Basic,
    Gold,
}

public enum TierV2
{
    Basic,
    Gold,
    Platinum,
}
