using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>The slot index at each level, from the root to an item or an insertion point.</summary>
/// <remarks>Inner nodes have at least 8 children, except at the edges, so 11 levels hold <c>int.MaxValue</c> items.</remarks>
[InlineArray(MaxHeight)]
internal struct TreePath
{
    public const int MaxHeight = 12;

    private int _first;
}
