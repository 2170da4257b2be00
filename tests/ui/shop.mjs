// What the scripts share that needs no npm package: the test application and the reporting of checks.
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

const results = { passed: 0, failed: 0 };

export function check(isRight, description) {
  console.log(`${isRight ? 'ok  ' : 'FAIL'}  ${description}`);
  results[isRight ? 'passed' : 'failed']++;
}

export function exitWithSummary() {
  console.log(`${results.passed} passed, ${results.failed} failed`);
  process.exit(results.failed ? 1 : 0);
}

/** Starts a replica of tests/Mosaik.Ui.Shop or tests/blazor, which is killed when this script exits. */
export async function startShop(program, name, settings, environment = 'Production') {
  const all = { Name: name, Listen: '127.0.0.1:0', DataDirectory: `${import.meta.dirname}/${name}`, ...settings };
  const options = ['--urls=http://127.0.0.1:0', `--environment=${environment}`, ...Object.entries(all).map(([key, value]) => `--Mosaik:${key}=${value}`)];
  const child = spawn('dotnet', [program, ...options], { stdio: ['ignore', 'pipe', 'inherit'] }), kill = () => child.kill('SIGKILL');
  process.on('exit', kill);
  const [url, address, metrics] = await new Promise((resolve, reject) => {
    createInterface(child.stdout).on('line', line => line.startsWith('http') && resolve(line.split(' ')));
    child.on('exit', code => reject(new Error(`${name} exited with code ${code}`)));
  });
  const post = async (path, query, value = {}) => {
    const body = typeof value === 'string' ? value : JSON.stringify(value);
    const response = await fetch(`${url}/${path}?${new URLSearchParams(query)}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body });
    if (!response.ok) throw new Error(`POST /${path} responded with ${response.status}: ${await response.text()}`);
    return response.text();
  };
  return { url, address, metrics, post, kill };
}
