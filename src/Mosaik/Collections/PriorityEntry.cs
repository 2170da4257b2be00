using System.Runtime.InteropServices;

namespace Mosaik.Collections;

/// <summary>An entry of a priority queue.</summary>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
/// <param name="Priority">The priority of the entry.</param>
/// <param name="Key">The key of the entry, which is unique within the queue.</param>
/// <param name="Value">The value of the entry.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct PriorityEntry<TPriority, TKey, TValue>(TPriority Priority, TKey Key, TValue Value);
