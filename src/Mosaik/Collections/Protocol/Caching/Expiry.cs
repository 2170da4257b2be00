using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>When a value ends.</summary>
/// <param name="Lifetime">How long it lives; <see cref="CacheSettings.Forever"/> at most.</param>
/// <param name="Sliding">How long it lives without being read; zero = reading makes no difference.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Expiry(TimeSpan Lifetime, TimeSpan Sliding = default);
