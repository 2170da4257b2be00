namespace Mosaik.Collections;

/// <summary>
/// Exempts a controller, action, route handler or function handler class from <c>UseReadYourWrites</c>. Its synchronous reads
/// never wait and work without a quorum, but may miss recent writes.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class AllowStaleReadsAttribute : Attribute;
