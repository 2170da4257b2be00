using System.Runtime.CompilerServices;

namespace Mosaik.Collections.Persistent;

/// <summary>The items or children of a tree node. They are stored inline, so that copying a node takes one allocation.</summary>
[InlineArray(TreeNode.Capacity)]
internal struct NodeSlots
{
    private object? _first;
}

/// <summary>
/// The ranks (64-bit sort keys) of a node's slots. They are stored contiguously, so that a search does not have to dereference the items.
/// </summary>
[InlineArray(TreeNode.Capacity)]
internal struct NodeRanks
{
    private ulong _first;
}

/// <summary>The item count of each subtree of an inner node.</summary>
[InlineArray(TreeNode.Capacity)]
internal struct NodeCounts
{
    private int _first;
}
