namespace Mosaik.Postcard;

/// <summary>
/// Marks a union whose cases get their converters on first use, because building a converter is expensive for a new process. An unsupported
/// case then fails only when it is used, so the attribute is only for the library's own types.
/// </summary>
[AttributeUsage(AttributeTargets.Class, Inherited = false)]
internal sealed class DeferredCasesAttribute : Attribute;
