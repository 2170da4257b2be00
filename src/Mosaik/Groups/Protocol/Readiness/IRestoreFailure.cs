namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>An exception that stops a group because its backup cannot be restored.</summary>
internal interface IRestoreFailure
{
    /// <summary>A sentence fragment with the cause. It contains neither credentials nor application data.</summary>
    string Message { get; }
}
