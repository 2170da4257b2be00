using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A range of consecutive items in a tree, enumerated forward (step 1) or backward (step -1).</summary>
/// <remarks>The range is its own enumerator. It reads one leaf at a time, and finds the next leaf from the root.</remarks>
[StructLayout(LayoutKind.Auto)]
internal struct TreeRange<T>(Tree<T> tree, int start, int length, int step)
    where T : class
{
    private TreeNode _leaf = TreeNode.Empty;
    private int _nextIndex = start;
    private int _remainingCount = Math.Min(length, step > 0 ? tree.Count - start : start + 1); // limited to the available items
    private int _slotIndex = -1;

    public readonly T Current => Unsafe.As<T>(_leaf[_slotIndex]); // leaves hold only items

    public readonly TreeRange<T> GetEnumerator() => this;

    public bool MoveNext()
    {
        if (_remainingCount <= 0)
            return false;
        _remainingCount--;
        _slotIndex += step;
        if ((uint)_slotIndex >= (uint)_leaf.Length)
        {
            _slotIndex = _nextIndex;
            _leaf = tree.FindLeaf(ref _slotIndex);
        }

        _nextIndex += step;
        return true;
    }
}
