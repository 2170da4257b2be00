using PolyType;

namespace Mosaik.Orleans.Protocol;

/// <summary>A change of the table.</summary>
[GenerateShape]
[DerivedTypeShape(typeof(Write), Tag = 0)]
[DerivedTypeShape(typeof(Alive), Tag = 1)]
[DerivedTypeShape(typeof(Sweep), Tag = 2)]
[DerivedTypeShape(typeof(Clear), Tag = 3)]
internal abstract partial record TableCommand
{
    /// <summary>Writes a row and the version together, if neither has changed.</summary>
    /// <param name="Row">The new row.</param>
    /// <param name="RowRevision">That of the old one; null = there is none.</param>
    /// <param name="Version">The new version.</param>
    /// <param name="TableRevision">That of the old one.</param>
    internal sealed record Write(Row Row, long? RowRevision, int Version, long TableRevision) : TableCommand;

    /// <summary>A silo's sign of life.</summary>
    internal sealed record Alive(string Silo, long At) : TableCommand;

    /// <summary>Removes the dead of whom nothing was written since a time.</summary>
    internal sealed record Sweep(long Before) : TableCommand;

    /// <summary>Removes all rows.</summary>
    internal sealed record Clear : TableCommand;
}
