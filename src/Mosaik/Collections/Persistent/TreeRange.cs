using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A range of consecutive items in a tree, enumerated forward (step 1) or backward (step -1).</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly struct TreeRange<T>(Tree<T> tree, int start, int length, int step)
    where T : class
{
    public Enumerator GetEnumerator() => new(tree, start, length, step);

    /// <summary>Enumerates one leaf at a time, and finds the next leaf from the root.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal struct Enumerator
    {
        private readonly Tree<T> _tree;
        private readonly int _step;
        private TreeNode _leaf = TreeNode.Empty;
        private int _nextIndex;
        private int _remainingCount;
        private int _slotIndex;

        public Enumerator(Tree<T> tree, int start, int length, int step)
        {
            (_tree, _nextIndex, _step) = (tree, start, step);
            var availableCount = step > 0 ? tree.Count - start : start + 1;
            _remainingCount = Math.Max(0, Math.Min(length, availableCount));
            _slotIndex = -1;
        }

        public readonly T Current => Unsafe.As<T>(_leaf[_slotIndex]); // leaves hold only items

        public bool MoveNext()
        {
            if (_remainingCount == 0)
                return false;
            _remainingCount--;
            _slotIndex += _step;
            if ((uint)_slotIndex >= (uint)_leaf.Length)
            {
                _slotIndex = _nextIndex;
                _leaf = _tree.FindLeaf(ref _slotIndex);
            }

            _nextIndex += _step;
            return true;
        }
    }
}
