namespace Mosaik;

/// <summary>What the caller of <c>Network.StartAsync</c> knows beyond the node's options. A host supplies its own instance.</summary>
internal sealed record StartOrigin
{
    // Kubernetes, Azure Container Apps, Azure App Service, Amazon ECS, Cloud Run, Fly.io and Nomad set these environment variables.
    private static readonly string[] PlatformVariables =
        ["KUBERNETES_SERVICE_HOST", "CONTAINER_APP_NAME", "WEBSITE_INSTANCE_ID", "ECS_CONTAINER_METADATA_URI_V4", "K_SERVICE", "FLY_MACHINE_ID", "NOMAD_ALLOC_ID"];

    /// <summary>The origin of a node that a program starts without a host.</summary>
    public static StartOrigin Code { get; } = new() { Deployment = FindPlatform(Environment.GetEnvironmentVariable) };

    /// <summary>The host's configuration section, whose keys the messages name. Null without a host.</summary>
    public string? Section { get; init; }

    public bool IsDevelopment { get; init; }

    /// <summary>
    /// The evidence that the process may be one of several replicas, such as "KUBERNETES_SERVICE_HOST is set", or null. Such a node never
    /// falls back to its machine, because each replica would have its own data and grant the same locks.
    /// </summary>
    public string? Deployment { get; init; }

    /// <summary>Returns the storage rules that apply to the objects that the host has registered. It may run the application's callbacks.</summary>
    public Func<Allowances>? FindStorageRules { get; init; }

    /// <summary>Returns the evidence of a platform that runs replicas, or null.</summary>
    public static string? FindPlatform(Func<string, string?> readVariable) =>
        Array.Find(PlatformVariables, name => !string.IsNullOrEmpty(readVariable(name))) is { } variable ? $"{variable} is set" : null;
}
