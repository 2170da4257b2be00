using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>Describes a change to the value of a key.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
/// <param name="Key">The key.</param>
/// <param name="Old">The previous value, or no value if the key was added.</param>
/// <param name="New">The new value, or no value if the key was removed.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct EntryChange<TKey, TValue>(TKey Key, Optional<TValue> Old, Optional<TValue> New);
