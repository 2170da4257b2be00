using System.Runtime.InteropServices;

namespace Mosaik.Waiting;

/// <summary>An item of a <see cref="Chain{T}"/>, which alone sets its neighbors.</summary>
internal interface IChained<T>
    where T : class, IChained<T>
{
    T? Previous { get; set; }

    T? Next { get; set; }
}

/// <summary>An intrusive linked list: items in the order in which they came, each of which can leave from where it stands. Allocates nothing.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct Chain<T>
    where T : class, IChained<T>
{
    private T? _last;

    /// <summary>The one that came first; null for none.</summary>
    public T? First { get; private set; }

    /// <summary>For an item that is in no other chain.</summary>
    public readonly bool Contains(T item) => item.Previous is not null || item == First;

    /// <summary>Adds one that is in no chain, at the end.</summary>
    public void Add(T item)
    {
        (item.Previous, item.Next) = (_last, null);
        if (_last is null)
            First = item;
        else
            _last.Next = item;
        _last = item;
    }

    /// <summary>Takes out one that is in it.</summary>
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

    /// <summary>Takes all out: the first one, from which <see cref="IChained{T}.Next"/> leads to the others.</summary>
    public T? TakeAll()
    {
        var first = First;
        for (var item = first; item is not null; item = item.Next)
            item.Previous = null;
        First = _last = null;
        return first;
    }
}
