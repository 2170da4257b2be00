using PolyType;

namespace Mosaik.Orleans.Protocol;

/// <summary>A command that changes the membership table.</summary>
[GenerateShape]
[DerivedTypeShape(typeof(Write), Tag = 0)]
[DerivedTypeShape(typeof(Alive), Tag = 1)]
[DerivedTypeShape(typeof(Sweep), Tag = 2)]
[DerivedTypeShape(typeof(Clear), Tag = 3)]
internal abstract partial record MembershipCommand
{
    /// <summary>Atomically writes a row and the table version, if both still have the expected revisions.</summary>
    /// <param name="Row">The new row.</param>
    /// <param name="RowRevision">The expected revision of the row, or null if the row must not exist.</param>
    /// <param name="Version">The new version.</param>
    /// <param name="TableRevision">The expected revision of the table.</param>
    internal sealed record Write(Row Row, long? RowRevision, int Version, long TableRevision) : MembershipCommand;

    /// <summary>A silo's heartbeat.</summary>
    internal sealed record Alive(string Silo, long At) : MembershipCommand;

    /// <summary>Removes dead silos whose last activity was before the given time.</summary>
    internal sealed record Sweep(long Before) : MembershipCommand;

    /// <summary>Removes all rows.</summary>
    internal sealed record Clear : MembershipCommand;
}
