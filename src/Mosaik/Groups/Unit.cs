using System.Diagnostics.CodeAnalysis;
using PolyType;

namespace Mosaik.Groups;

/// <summary>
/// A type without data, for groups that have no commands, queries or results. It is serialized as zero bytes.
/// </summary>
[GenerateShape]
[SuppressMessage("Design", "CA1815", Justification = "all values are equal")]
public readonly partial record struct Unit
{
    /// <inheritdoc/>
    public override string ToString() => "()";
}
