using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Recognizes operations that reach beyond their function. A member that is not listed here counts as harmless.</summary>
internal static class Effects
{
    /// <summary>Logs, metrics and traces describe each execution, so they may be repeated, and may differ between replicas.</summary>
    public static bool IsTelemetry(IOperation? operation) => operation is IInvocationOperation { TargetMethod: var method }
        && (method.ContainingNamespace.GetFullName() is "Microsoft.Extensions.Logging" or "System.Diagnostics.Metrics" or "Serilog" or "NLog"
            || method.ContainingType.GetFullName() is "System.Diagnostics.Debug" or "System.Diagnostics.Trace" or "System.Diagnostics.Activity" or "System.Diagnostics.ActivitySource"
            || (method.IsPartialDefinition && method.HasAttribute("LoggerMessageAttribute")));

    /// <summary>Returns whether an operation changes something outside the process, or hands work to other code.</summary>
    public static bool IsOutput(IOperation operation)
    {
        if (operation is IInvocationOperation { TargetMethod.MethodKind: MethodKind.DelegateInvoke })
            return operation.GetReceiver() is IEventReferenceOperation;
        if (operation.GetMember() is not IMethodSymbol method)
            return false;
        var name = method.Name;
        return MosaikApi.IsWrite(method) || method.ContainingType.GetFullName() switch
        {
            "System.Console" => StartsWith(name, "Write"),
            "System.IO.File" or "System.IO.Directory" or "System.IO.FileInfo" => StartsWith(name, "Write", "Append", "Create", "Delete", "Move", "Copy", "Replace", "OpenWrite"),
            "System.Net.Http.HttpClient" or "System.Net.Http.Json.HttpClientJsonExtensions" => StartsWith(name, "Post", "Put", "Patch", "Delete"),
            "System.Net.Mail.SmtpClient" or "System.Net.Sockets.Socket" or "System.Net.Sockets.UdpClient" => StartsWith(name, "Send"),
            "Microsoft.AspNetCore.SignalR.ClientProxyExtensions" or "Microsoft.AspNetCore.SignalR.IClientProxy" => true,
            "System.Threading.Channels.ChannelWriter" => name is "TryWrite" or "WriteAsync",
            "System.Diagnostics.Process" or "System.Threading.Thread" => name is "Start",
            "System.Threading.ThreadPool" => name is "QueueUserWorkItem",
            _ => false,
        };
    }

    /// <summary>Returns whether an operation uses a file, the console, the network or an SQL database in any way.</summary>
    public static bool IsInputOrOutput(IOperation operation) => IsOutput(operation) || operation.GetMember()?.ContainingType.GetFullName()
        is "System.Console" or "System.IO.File" or "System.IO.Directory" or "System.IO.FileInfo" or "System.IO.FileStream" or "System.Net.Dns"
        or "System.Net.Http.HttpClient" or "System.Net.Http.Json.HttpClientJsonExtensions" or "System.Net.Sockets.Socket" or "System.Net.Sockets.TcpClient"
        || IsSqlWrite(operation);

    public static bool IsSqlWrite(IOperation operation) => operation is IInvocationOperation { TargetMethod: var method }
        && ((StartsWith(method.Name, "SaveChanges") && method.ContainingType.IsOrInherits("Microsoft.EntityFrameworkCore.DbContext"))
            || (StartsWith(method.Name, "ExecuteNonQuery") && method.ContainingType.IsOrInherits("System.Data.Common.DbCommand")));

    /// <summary>Returns whether a call starts asynchronous work whose code the analyzer cannot read. Synchronous code can only block on that work or abandon it.</summary>
    public static bool StartsAsynchronousWork(IOperation operation) => operation is IInvocationOperation { TargetMethod: var method } && method.ReturnType.IsTask()
        && (method.ContainingType.IsTask() ? method.Name is "Run" or "Delay" : !method.IsInSource() || method.IsAbstract || method.IsAsync);

    public static bool IsBlocking(IOperation operation) => operation is IInvocationOperation { TargetMethod: var method } && method.ContainingType.GetFullName() switch
    {
        "System.Threading.Thread" => method.Name is "Sleep" or "Join",
        "System.Threading.Tasks.Task" or "System.Threading.ManualResetEventSlim" or "System.Threading.CountdownEvent" => StartsWith(method.Name, "Wait"),
        _ => false,
    };

    private static bool StartsWith(string name, params string[] prefixes)
    {
        foreach (var prefix in prefixes)
        {
            if (name.StartsWith(prefix, StringComparison.Ordinal))
                return true;
        }
        return false;
    }
}
