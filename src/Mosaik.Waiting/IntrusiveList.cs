using System.Runtime.InteropServices;

namespace Mosaik.Waiting;

/// <summary>An item of an <see cref="IntrusiveList{T}"/>. Only the list may set its links.</summary>
internal interface IIntrusiveNode<T>
    where T : class, IIntrusiveNode<T>
{
    T? Previous { get; set; }

    T? Next { get; set; }
}

/// <summary>An allocation-free, intrusive doubly linked list in insertion order, with constant-time removal.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct IntrusiveList<T>
    where T : class, IIntrusiveNode<T>
{
    private T? _last;

    /// <summary>The oldest item, or null if the list is empty.</summary>
    public T? First { get; private set; }

    /// <summary>Returns whether an item is in this list. The result is unreliable if the item is in a different list.</summary>
    public readonly bool Contains(T item) => item.Previous is not null || item == First;

    /// <summary>Appends an item, which must not be in any list.</summary>
    public void Add(T item)
    {
        (item.Previous, item.Next) = (_last, null);
        if (_last is null)
            First = item;
        else
            _last.Next = item;
        _last = item;
    }

    /// <summary>Removes an item, which must be in this list.</summary>
    public void Remove(T item)
    {
        var (previous, next) = (item.Previous, item.Next);
        if (previous is null)
            First = next;
        else
            previous.Next = next;
        if (next is null)
            _last = previous;
        else
            next.Previous = previous;
        item.Previous = item.Next = null;
    }

    /// <summary>Empties the list and returns its first item. The items stay linked through <see cref="IIntrusiveNode{T}.Next"/>.</summary>
    public T? TakeAll()
    {
        var first = First;
        for (var item = first; item is not null; item = item.Next)
            item.Previous = null;
        First = _last = null;
        return first;
    }
}
