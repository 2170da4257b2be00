using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>Describes a change to an entry of a priority queue.</summary>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
/// <param name="Key">The key of the entry.</param>
/// <param name="Old">The previous entry, or no value if the key was added.</param>
/// <param name="New">The new entry, or no value if the key was removed.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct PriorityChange<TPriority, TKey, TValue>(
    TKey Key, Optional<PriorityEntry<TPriority, TKey, TValue>> Old, Optional<PriorityEntry<TPriority, TKey, TValue>> New);
