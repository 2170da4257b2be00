using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>A stored record, and what second releases do to it. All have one wire name, as one type in several releases does.</summary>
internal static class ChangedTypes
{
    public enum Tier
    {
        Basic,
        Gold,
    }

    public enum LongerTier
    {
        Basic,
        Gold,
        Platinum,
    }

    public enum ShiftedTier
    {
        Basic,
        Silver,
        Gold,
    }

    public static First Ann { get; } = new("Ann", Tier.Gold, Credit: 500, Points: 7);

    [WireName("shop::Customer")]
    public sealed record First(string Name, Tier Tier, int Credit, int Points);

    [WireName("shop::Customer")]
    public sealed record NullableAppended(string Name, Tier Tier, int Credit, int Points, string? Email = null);

    [WireName("shop::Customer")]
    public sealed record DefaultedAppended(string Name, Tier Tier, int Credit, int Points, int Level = 3);

    [WireName("shop::Customer")]
    public sealed record Widened(string Name, Tier Tier, long Credit, int Points);

    [WireName("shop::Customer")]
    public sealed record EnumAppended(string Name, LongerTier Tier, int Credit, int Points);

    [WireName("shop::Customer")]
    public sealed record MemberRenamed(string Name, Tier Tier, [FormerName("Credit")] int Balance, int Points);

    [WireName("shop::Customer")]
    public sealed record Inserted(string Name, string? Email, Tier Tier, int Credit, int Points);

    [WireName("shop::Customer")]
    public sealed record MiddleRemoved(string Name, Tier Tier, int Points);

    [WireName("shop::Customer")]
    public sealed record LastRemoved(string Name, Tier Tier, int Credit);

    [WireName("shop::Customer")]
    public sealed record Reordered(string Name, Tier Tier, int Points, int Credit);

    [WireName("shop::Customer")]
    public sealed record EnumInserted(string Name, ShiftedTier Tier, int Credit, int Points);

    [WireName("shop::Client")]
    public sealed record TypeRenamed(string Name, Tier Tier, int Credit, int Points);
}
