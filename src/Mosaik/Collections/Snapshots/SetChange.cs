using System.Runtime.InteropServices;

namespace Mosaik.Collections;

/// <summary>Describes an element that was added to or removed from a set.</summary>
/// <typeparam name="T">The type of the elements.</typeparam>
/// <param name="Element">The element.</param>
/// <param name="IsAdded">True if the element was added, and false if it was removed.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct SetChange<T>(T Element, bool IsAdded);
