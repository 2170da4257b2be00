namespace Mosaik.Collections;

/// <summary>
/// Exempts a controller, action, route handler, hub or hub method from read-your-writes, or the class of a function
/// handler, job handler or leader-only service. Its synchronous reads never wait and work without a quorum, but may miss recent writes.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class AllowStaleReadsAttribute : Attribute;
