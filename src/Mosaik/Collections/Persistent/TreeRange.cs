using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Persistent;

/// <summary>A range of consecutive items in a tree, enumerated forward or backward.</summary>
/// <typeparam name="T">The items.</typeparam>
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
        private int _next;
        private int _remaining;
        private int _at;

        public Enumerator(Tree<T> tree, int start, int length, int step)
        {
            (_tree, _next, _step) = (tree, start, step);
            var available = step > 0 ? tree.Count - start : start + 1;
            _remaining = Math.Max(0, Math.Min(length, available));
            _at = -1;
        }

        public readonly T Current => Unsafe.As<T>(_leaf[_at]); // leaves hold only items

        public bool MoveNext()
        {
            if (_remaining == 0)
                return false;
            _remaining--;
            _at += _step;
            if ((uint)_at >= (uint)_leaf.Length)
            {
                _at = _next;
                _leaf = _tree.LeafOf(ref _at);
            }

            _next += _step;
            return true;
        }
    }
}
