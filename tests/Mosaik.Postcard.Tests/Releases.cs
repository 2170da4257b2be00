using PolyType;

namespace Mosaik.Postcard.Tests;

/// <summary>Releases of the same types, for <see cref="LayoutTests"/>.</summary>
public static class Releases
{
    public enum Tier { Basic, Gold }

    public enum MoreTiers { Basic, Gold, Platinum }

    public enum OtherTiers { Basic, Gold, Staff }

    public enum ShiftedTiers { Basic, Silver, Gold }

    public enum Grade { Normal, Best }

    [Flags]
    public enum Rights { None = 0, Read = 1, Write = 2, All = 3 }

    [Flags]
    public enum MoreRights { None = 0, Read = 1, Write = 2, Delete = 4, All = 7 }

    public sealed record Customer(string Name, Tier Tier, int Credit, int Points);

    public sealed record WithEmail(string Name, Tier Tier, int Credit, int Points, string? Email);

    public sealed record WithPhone(string Name, Tier Tier, int Credit, int Points, string? Phone);

    public sealed record WithBoth(string Name, Tier Tier, int Credit, int Points, string? Email, string? Phone);

    public sealed record WithLimit(string Name, Tier Tier, int Credit, int Points, int Limit = 5);

    public sealed record WithOtherLimit(string Name, Tier Tier, int Credit, int Points, int Limit = 6);

    public sealed record WithRequiredLimit(string Name, Tier Tier, int Credit, int Points, int Limit);

    public sealed record Widened(string Name, Tier Tier, long Credit, int Points);

    public sealed record Renamed(string FullName, Grade Level, int Balance, int Points);

    public sealed record WithMoreTiers(string Name, MoreTiers Tier, int Credit, int Points);

    public sealed record WithShiftedTiers(string Name, ShiftedTiers Tier, int Credit, int Points);

    public sealed record WithoutCredit(string Name, Tier Tier, int Points);

    public sealed record WithoutPoints(string Name, Tier Tier, int Credit);

    public sealed record Inserted(string Name, Tier Tier, int Debit, int Credit, int Points = 0);

    public sealed record Swapped(string Name, Tier Tier, int Points, int Credit);

    public sealed record Unsigned(string Name, Tier Tier, uint Credit, int Points);

    public sealed record NullableName(string? Name, Tier Tier, int Credit, int Points);

    public sealed record Box<T>(T Content);

    public sealed record LongerTree(int Value, List<LongerTree> Children, string? Label);

    public sealed record WideTree(long Value, WideTree[] Children);

    [DerivedTypeShape(typeof(Add), Tag = 0)]
    public abstract record Command
    {
        public sealed record Add(Reversed Pair, Dictionary<string, int?> Amounts) : Command;
    }

    [DerivedTypeShape(typeof(Add), Tag = 0)]
    [DerivedTypeShape(typeof(Clear), Tag = 1)]
    public abstract record LaterCommand
    {
        public sealed record Add(Reversed Pair, Dictionary<string, long?> Amounts, string? Note = null, int Times = 1) : LaterCommand;

        public sealed record Clear : LaterCommand;
    }

    [DerivedTypeShape(typeof(Clear), Tag = 0)]
    [DerivedTypeShape(typeof(Add), Tag = 1)]
    public abstract record ShiftedCommand
    {
        public sealed record Add(Reversed Pair, Dictionary<string, int?> Amounts) : ShiftedCommand;

        public sealed record Clear : ShiftedCommand;
    }
}
